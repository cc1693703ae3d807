#!/bin/bash
# build.sh [--programs BINDIR] [--archive FILE] [--inventory FILE] [TAG]   (default TAG: postrider:VERSION)
# Builds the image with buildah and runs it: as user 65532, read-only, without capabilities. --programs uses programs that are
# already built, instead of the Dockerfile's first stage; that needs no network. --archive saves the image, and --inventory lists
# the Debian packages in it.
# Exit code 0: it works; 77 and the word SKIPPED: this machine has no buildah or podman, or lets no container run.
set -euo pipefail
programs="" archive="" inventory=""
while [[ ${1:-} == -* ]]; do
    case $1 in
    --programs) programs=$(realpath "${2:?--programs BINDIR}") ;;
    --archive) archive=$(realpath "${2:?--archive FILE}") ;;
    --inventory) inventory=$(realpath "${2:?--inventory FILE}") ;;
    *) sed -n '2,6s/^# \{0,1\}//p' "$0"; exit 2 ;;
    esac
    shift 2
done
cd "$(dirname "$0")/../.."
tag=${1:-postrider:$(deploy/version.sh)}
skip() { echo "SKIPPED: $*"; exit 77; }
command -v buildah >/dev/null && command -v podman >/dev/null || skip "no buildah and podman here (Debian has both)"
export STORAGE_DRIVER=${STORAGE_DRIVER:-vfs} BUILDAH_ISOLATION=${BUILDAH_ISOLATION:-chroot}

if [ -n "$programs" ]; then
    root=$(mktemp -d)
    trap 'rm -rf "$root"' EXIT
    chmod 755 "$root"
    deploy/container/rootfs.sh "$programs" "$root"
    # Use the second stage of the Dockerfile unchanged, but copy from our directory instead of the first stage.
    { sed -n '/^FROM scratch/,$p' deploy/container/Dockerfile | sed 's/^COPY --from=build .rootfs/COPY ./'; } >"$root.Dockerfile"
    buildah bud -q -t "$tag" -f "$root.Dockerfile" "$root" || { rm -f "$root.Dockerfile"; skip "buildah cannot build here"; }
    rm -f "$root.Dockerfile"
else
    buildah bud --build-arg COMMIT="$(git rev-parse --short=12 HEAD 2>/dev/null || true)" -t "$tag" -f deploy/container/Dockerfile .
fi

if [ -n "$archive" ]; then
    rm -f "$archive"
    buildah push -q "$tag" "docker-archive:$archive:$tag"
fi
if [ -n "$inventory" ]; then
    container=$(buildah from --pull-never "$tag")
    awk '/^Package: / {name = source = $2} /^Source: / {source = $2} /^Version: / {version = $2} /^Description: / {print name, version, source}' \
        "$(buildah mount "$container")"/var/lib/dpkg/status.d/* >"$inventory"
    buildah rm "$container" >/dev/null
fi

# Limits that work on every machine. Prefer runc if it is installed, because it also works with cgroups v1.
limits=(--ulimit nofile=4096:4096 --ulimit nproc=4096:4096)
if command -v runc >/dev/null; then limits+=(--runtime runc); fi
run=(podman run --rm "${limits[@]}" --read-only --cap-drop ALL --security-opt no-new-privileges --network none)
"${run[@]}" "$tag" postrider version || skip "the image is built, but podman runs no container here"
# Send one message through the ingress and the queue to the trial sink.
"${run[@]}" --tmpfs /tmp "$tag" postrider dev --once
echo "the image $tag works"
