#!/bin/bash
# warnings.sh BUILD [TARGET...]: fails if the compiler warned about an object of those targets, whenever it was
# compiled.
set -euo pipefail
cd "${1:?which build}"
shift
objects=$(ninja -t commands "$@" | sed -n 's/.* -o \([^ ]*\.o\) -c .*/\1/p')
[ -n "$objects" ]
status=0
for object in $objects; do
    if [ -s "$object.warnings" ] && grep -q 'warning:' "$object.warnings"; then
        cat "$object.warnings"
        status=1
    fi
done
exit $status
