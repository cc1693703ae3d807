# The image of all roles: podman build --build-arg COMMIT="$(git rev-parse --short HEAD)" -f deploy/container/Dockerfile -t postrider:$(deploy/version.sh) .
# 1. Build on Debian, with the same script and preset as on a developer's machine.
ARG DEBIAN=13
FROM docker.io/library/debian:${DEBIAN}-slim AS build
WORKDIR /src
COPY deploy/install-deps.sh deploy/dependencies.txt deploy/
RUN deploy/install-deps.sh build
COPY . .
ARG COMMIT=
RUN cmake --preset release -DPOSTRIDER_COMMIT="$COMMIT" \
 && cmake --build build/release --target postrider postrider-ingress postrider-scheduler postrider-deliverer postrider-node \
 && strip build/release/bin/postrider* \
 && deploy/container/rootfs.sh build/release/bin /rootfs

# 2. The image has only the programs and their libraries: no shell and no package manager. Only /var/lib/postrider and
# /run/postrider need to be writable.
FROM scratch
COPY --from=build /rootfs /
USER 65532:65532
# The image has no certificates at the place where OpenSSL looks by default.
ENV PATH=/usr/bin SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt
VOLUME /var/lib/postrider /run/postrider
EXPOSE 2525 2587 2465
ENTRYPOINT []
CMD ["postrider", "run", "-c", "/etc/postrider/postrider.yaml"]
