#!/bin/sh
# keep_warnings.sh COMPILER ARGUMENT...: compiles, and keeps a copy of the compiler's messages in OBJECT.warnings.
# tests/lint/warnings.sh reads them. With -Werror instead, the tests could not reuse a user's build.
previous="" log=""
for argument; do
    [ "$previous" != -o ] || log=$argument.warnings
    previous=$argument
done
LC_ALL=C "$@" 2>"$log"
status=$?
[ ! -s "$log" ] || cat "$log" >&2
exit $status
