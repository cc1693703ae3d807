#!/bin/bash
# make-keys.sh RELEASE
# Prints a Secret for `kubectl create -f -`, for those who keep it themselves; otherwise a Job of the chart makes one. It has
# new CURVE keys: one for each of the first five schedulers (further ones make their own), one for all ingresses, one for all deliverers.
# It also has the token for the admin API of other schedulers, a token without rights for the other roles, and the recovery key of backups.
# Needs OpenSSL 1.1.1 or later; set OPENSSL to its path if it is not the openssl command on the PATH.
# With --keep DIR, existing keys in DIR are used again and new ones are stored there. To change a key, remove its file.
set -euo pipefail
umask 077

keep=
if [ "${1:-}" = --keep ]; then keep=${2:?--keep DIR}; shift 2; fi
case ${1:-} in "" | -h | --help) sed -n '2,7s/^# \{0,1\}//p' "$0"; exit 2 ;; esac
[[ $1 =~ ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$ ]] || { echo "make-keys: $1 is no name of a Helm release: those have small letters, digits and hyphens" >&2; exit 2; }
# Use the chart's names: RELEASE-postrider, or only RELEASE if that contains "postrider".
full=$1
[[ $full == *postrider* ]] || full=$full-postrider
full=${full:0:40}
full=${full%-}
openssl=${OPENSSL:-openssl}
pair=$("$openssl" genpkey -algorithm X25519 2>/dev/null) ||
    { echo "make-keys: needs OpenSSL 1.1.1 or later, and $openssl is none: set OPENSSL to its path" >&2; exit 1; }

dir=$keep
if [ -z "$dir" ]; then
    dir=$(mktemp -d)
    trap 'rm -rf "$dir"' EXIT
fi
mkdir -p "$dir"

# The last 32 octets of standard input as ZeroMQ writes them (its RFC 32, Z85).
z85() {
    local letters='0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#' hex i k n five
    hex=$(tail -c 32 | od -An -v -tx1 | tr -d ' \n')
    for ((i = 0; i < 64; i += 8)); do
        n=$((16#${hex:i:8})) five=
        for ((k = 0; k < 5; k++)); do five=${letters:n % 85:1}$five n=$((n / 85)); done
        printf %s "$five"
    done
}

# key FOLDER NODE ROLE: a file like that of `postrider keys new`.
key() {
    local public=- secret
    [ ! -e "$dir/$1/$3.key" ] || return 0
    # These would look like an option, a comment, or a substitution in the configuration.
    while [[ $public == [-#]* || $public == *'${'* ]]; do
        pair=$("$openssl" genpkey -algorithm X25519)
        public=$("$openssl" pkey -pubout -outform DER <<<"$pair" | z85)
    done
    secret=$("$openssl" pkey -outform DER <<<"$pair" | z85)
    mkdir -p "$dir/$1"
    printf '%s\n' "# Secret key of the $3 on $2. Whoever has it is taken for it; nobody else may read this file." \
        "node: $2" "role: $3" "public: $public" "secret: $secret" >"$dir/$1/$3.key"
}
public() { sed -n 's/^public: //p' "$1"; }
entry() { printf '  %s: %s\n' "$1" "$("$openssl" base64 -A)"; }

for role in ingress deliverer; do
    key own "$role" "$role"
    public=$(public "$dir/own/$role.key")
    grep -qsF -- "$public" "$dir/own/allowed" || echo "$public $role $role" >>"$dir/own/allowed"
done
printf 'apiVersion: v1\nkind: Secret\nmetadata:\n  name: %s-keys\ntype: Opaque\ndata:\n' "$full"
entry allowed <"$dir/own/allowed"
for file in admin.token no.token recovery.key; do
    [ -s "$dir/$file" ] || "$openssl" rand -base64 32 | tr '+/' '-_' | tr -d '=\n' >"$dir/$file"
    entry "$file" <"$dir/$file"
done
for role in ingress deliverer; do entry "$role.key" <"$dir/own/$role.key"; done
for ((i = 0; i < 5; i++)); do
    node=$full-scheduler-$i
    key "$node" "$node" scheduler
    entry "$node.key" <"$dir/$node/scheduler.key"
    public "$dir/$node/scheduler.key" | tr -d '\n' | entry "$node.public"
done
