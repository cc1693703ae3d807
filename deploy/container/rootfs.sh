#!/bin/bash
# rootfs.sh BINDIR OUT: writes the content of the image to OUT: the programs, their libraries, certificates, a user, and the
# records and licences of the Debian packages that all this comes from.
set -euo pipefail
bin=$1 out=$2
unset LD_PRELOAD # ldd would list it
mkdir -p "$out"/{usr/bin,etc/ssl/certs,etc/postrider,var/lib/postrider,run/postrider,tmp}
for program in postrider postrider-ingress postrider-scheduler postrider-deliverer postrider-node; do
    install -m 755 "$bin/$program" "$out/usr/bin/"
    ldd "$bin/$program"
done >"$out.libraries"
# Tables in databases load the client library themselves (common/net/client/library.h).
for name in libmariadb.so.3 libpq.so.5 'libldap[-.0-9]*.so.[02]' 'libhiredis.so[.0-9]*' libcurl.so.4 librdkafka.so.1 \
    libmariadb3/plugin/{caching_sha2_password,sha256_password,client_ed25519,parsec}.so; do
    for library in /usr/lib/*-linux-gnu/$name; do
        [ ! -e "$library" ] || { echo "$library"; ldd "$library"; } >>"$out.libraries"
    done
done
grep -o '/[^ ]*' "$out.libraries" | sort -u | while read -r library; do
    # Install the file under the name that the loader looks for, even if that is a symbolic link here.
    install -D -m 755 "$(readlink -f "$library")" "$out$library"
done
install -m 644 /etc/ssl/certs/ca-certificates.crt "$out/etc/ssl/certs/"
install -D -m 644 {,"$out"}/usr/lib/locale/C.utf8/LC_CTYPE # the widths of characters in tables
cp -a --parents /usr/lib/*-linux-gnu/gconv "$out" # iconv loads an encoding from there
cp -a /usr/share/zoneinfo "$out/usr/share/"
rm -rf "$out/usr/share/zoneinfo/localtime" "$out/usr/share/zoneinfo/posix" "$out/usr/share/zoneinfo/right"

# dpkg knows a file by one of its paths, with or without /usr.
mapfile -t files < <(grep -o '/[^ ]*' "$out.libraries" | xargs readlink -f | sort -u)
rm "$out.libraries"
owners=$(dpkg-query -S "${files[@]}" "${files[@]#/usr}" 2>/dev/null | grep -v '^diversion ' || true)
for file in "${files[@]}"; do
    grep -qF "${file#/usr}" <<<"$owners" || { echo "rootfs.sh: $file is from no package, so the image's inventory would lack it" >&2; exit 1; }
done
# The scheduler contains Chart.js.
mapfile -t packages < <({ cut -d: -f1 <<<"$owners"; printf '%s\n' base-files ca-certificates libc-bin tzdata libjs-chart.js; } | sort -u)
# Scanners read os-release and status.d, as in distroless images.
mkdir -p "$out/var/lib/dpkg/status.d"
for package in "${packages[@]}"; do
    dpkg-query --status "$package:$(dpkg --print-architecture)" >"$out/var/lib/dpkg/status.d/$package" 2>/dev/null ||
        dpkg-query --status "$package" >"$out/var/lib/dpkg/status.d/$package"
    install -D -m 644 "/usr/share/doc/$package/copyright" "$out/usr/share/doc/$package/copyright"
done
cp -a /usr/share/common-licenses "$out/usr/share/"
install -m 644 /etc/os-release /etc/debian_version "$out/etc/"
install -D -m 644 "$(dirname "$0")/../../LICENSE" "$out/usr/share/doc/postrider/LICENSE"

echo 'postrider:x:65532:65532:Postrider:/var/lib/postrider:/usr/sbin/nologin' >"$out/etc/passwd"
echo 'postrider:x:65532:' >"$out/etc/group"
echo 'hosts: files dns' >"$out/etc/nsswitch.conf"
chmod 1777 "$out/tmp"
chown 65532:65532 "$out/var/lib/postrider" "$out/run/postrider"
