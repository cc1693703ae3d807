#!/bin/bash
# kubernetes_node.sh DIR: the first process in the namespaces of harness/kubernetes.py. It hides from the programs of Kubernetes all that
# they would change on the machine, and waits. When it ends, every process and mount of the node goes with it.
set -euo pipefail
dir=$1
hostname node

mount -t tmpfs tmpfs /run
for folder in var/lib var/log var/cache; do
    mkdir -p "$dir/$folder"
    mount --bind "$dir/$folder" "/$folder"
done

# Settings of the kernel are read-only, but for those of our own network. The kubelet insists on six: it gets files of its own.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 \
    kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    [ ! -e "/proc/sys/${setting%=*}" ] || mount --bind "$file" "/proc/sys/${setting%=*}"
done

# Mounted anew in this namespace, each hierarchy begins at the node's own group.
hierarchies=$(awk '$3 ~ /^cgroup2?$/ {print $2, $3, $4}' /proc/mounts)
umount -R /sys
mount -t sysfs sysfs /sys
mount -o remount,bind,ro /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while read -r folder type options; do
    mkdir "$folder"
    mount -t "$type" -o "$options" "$type" "$folder"
done <<<"$hierarchies"
mount --make-rshared /

ip link set lo up
ip link add pods address 02:00:00:00:00:01 type bridge
ip address add 10.244.0.1/24 dev pods
ip link set pods up
ip route add default dev pods
touch "$dir/up"
exec catatonit -P
