#!/bin/bash
# warnings.sh BUILD: fails if the compiler warned about an object of that build, whenever it was compiled.
set -euo pipefail
cd "${1:?which build}"
objects=$(ninja -t targets all | sed -n 's/\.o: C_COMPILER.*/.o/p')
[ -n "$objects" ]
status=0
for object in $objects; do
    if [ -s "$object.warnings" ] && grep -q 'warning:' "$object.warnings"; then
        cat "$object.warnings"
        status=1
    fi
done
exit $status
