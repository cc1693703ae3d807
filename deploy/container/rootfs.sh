#!/bin/bash
# rootfs.sh BINDIR OUT: writes the content of the image to OUT: the four programs, their libraries, certificates and a user.
set -euo pipefail
bin=$1 out=$2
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
rm "$out.libraries"
install -m 644 /etc/ssl/certs/ca-certificates.crt "$out/etc/ssl/certs/"
install -D -m 644 /usr/share/doc/libjs-chart.js/copyright "$out/usr/share/doc/postrider/LICENSE.chart.js" # the scheduler contains it
cp -a /usr/share/zoneinfo "$out/usr/share/"
rm -rf "$out/usr/share/zoneinfo/localtime" "$out/usr/share/zoneinfo/posix" "$out/usr/share/zoneinfo/right"
echo 'postrider:x:65532:65532:Postrider:/var/lib/postrider:/usr/sbin/nologin' >"$out/etc/passwd"
echo 'postrider:x:65532:' >"$out/etc/group"
echo 'hosts: files dns' >"$out/etc/nsswitch.conf"
chmod 1777 "$out/tmp"
chown 65532:65532 "$out/var/lib/postrider" "$out/run/postrider"
