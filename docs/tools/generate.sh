#!/bin/bash
# generate.sh [DIR]: writes anew what is made from the table of settings: configuration.md, postfix-parameters.md, the schema for
# editors, and for the Helm chart the schema of `config` in its values and the list of settings that take effect at the next start; and
# api.md, commands.md, dialects.md, log-events.md and limits.md from the source. POSTRIDER: the command, default build/asan/bin/postrider.
set -euo pipefail
cd "$(dirname "$0")/.."
postrider=${POSTRIDER:-../build/asan/bin/postrider} out=${1:-}
"$postrider" config reference >"${out:-.}/configuration.md"
awk -F'`' '/^## /{section = substr($0, 4) "."} /\*Restart\.\* \|$/{name = section $2; gsub(/\[\]/, "", name); print name}' \
    "${out:-.}/configuration.md" >"${out:-../deploy/helm/postrider/files}/restart-settings.txt"
"$postrider" config schema >"${out:-../deploy/examples}/postrider.schema.json"
# A chart can read only files in its own folder.
cp ../deploy/prometheus/postrider.rules.yaml ../deploy/grafana/postrider.json "${out:-../deploy/helm/postrider/files}"
# Settings stand in the chart's values under `config`: Helm refuses a misspelt one before it renders anything.
chart=../deploy/helm/postrider/values.schema.json
text=$(sed '/^    "config": /,$d' $chart
    echo '    "config": {'
    "$postrider" config schema | sed '1,/^"\$defs"/d' | sed '1s/\["object", "null"\]/"object"/; $s/$/,/'
    sed -n '/^    "scheduler": /,$p' $chart)
echo "$text" >"${out:-../deploy/helm/postrider}/values.schema.json"
text=$(sed '/^<!-- made by generate.sh -->$/q' reference/postfix-parameters.md)
# Parameters with the same setting and note share a row. Those without a setting are grouped by the reason.
join_rows() {
    awk 'NR <= 2 {print; next}
        {rest = substr($0, length($2) + 3); if (rest in names) names[rest] = names[rest] ", " $2; else {names[rest] = $2; order[++n] = rest}}
        END {
            for (i = 1; i <= n; i++) {
                note = order[i]; why = "Others without a setting"
                if (!sub(/^ \| – \| /, "", note)) {print "| " names[note] note; continue}
                if (match(note, /^(Not needed|Not supported|Always on|Cannot be changed): /)) {
                    why = substr(note, 1, RLENGTH - 2); note = substr(note, RLENGTH + 1)
                }
                if (why == "Not needed") needless = needless (needless == "" ? "" : ", ") names[order[i]]
                else rows[why] = rows[why] "\n| " names[order[i]] " | " note
            }
            n = split("Always on,Cannot be changed,Not supported,Others without a setting", titles, ",")
            for (i = 1; i <= n; i++) print "\n## " titles[i] "\n\n| Postfix | note |\n|---|---|" rows[titles[i]]
            print "\n## Not needed\n\n`postrider config explain NAME` says why for each of these: " needless "."
        }'
}
{ echo "$text"; echo; "$postrider" config explain | join_rows; } >"${out:-reference}/postfix-parameters.md.new"
mv "${out:-reference}/postfix-parameters.md.new" "${out:-reference}/postfix-parameters.md"
"$postrider" help reference >"${out:-reference}/commands.md"
/usr/bin/python3 tools/log_events.py >"${out:-reference}/log-events.md"
/usr/bin/python3 tools/dialects.py >"${out:-reference}/dialects.md"
/usr/bin/python3 tools/limits.py >"${out:-reference}/limits.md"
text=$(sed '/^<!-- made by generate.sh -->$/q' reference/api.md; echo; "$postrider-scheduler" openapi | /usr/bin/python3 tools/api.py)
echo "$text" >"${out:-reference}/api.md"
