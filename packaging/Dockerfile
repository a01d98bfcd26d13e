# ./x package && docker build -t cairn build/packages
# In place of MinIO: docker build --target standalone -t cairn-standalone build/packages
#
# Any base with a shell and glibc 2.34 or later will do, if the binary was built on Debian 12.
ARG BASE=debian:12-slim
FROM ${BASE} AS common
# Erasure coding is slow without ISA-L. Backups to S3 need the authorities.
RUN if command -v apt-get; then \
      apt-get update && apt-get install -y --no-install-recommends ca-certificates libisal2 && \
      rm -rf /var/lib/apt/lists/*; \
    fi
COPY cairn cairn-convert /usr/bin/
COPY copyright /usr/share/doc/cairn/copyright

# Compose files for MinIO count on three things in its image: curl, `mc ready local`, and the user root, who can write to
# any folder that Docker mounts.
FROM common AS standalone
RUN if command -v apt-get; then \
      apt-get update && apt-get install -y --no-install-recommends curl && rm -rf /var/lib/apt/lists/*; \
    fi
RUN printf '%s\n' '#!/bin/sh' \
      '[ "$1" = ready ] || { echo "mc: only mc ready works in this image; run mc in its own container" >&2; exit 2; }' \
      'exec curl -fsS --noproxy "*" "${MC_HOST_local:-http://127.0.0.1:9000}/minio/health/cluster"' >/usr/bin/mc && \
    chmod 755 /usr/bin/mc && install -d -m 1777 /data
# For commands under `docker exec`.
ENV ETCDCTL_ENDPOINTS=unix:///dev/shm/cairn-9000/client
VOLUME /data
EXPOSE 9000 9001
ENTRYPOINT ["/usr/bin/cairn"]
CMD ["standalone", "/data", "--console-address=:9001"]

FROM common
RUN install -d -o 2379 -g 2379 -m 700 /var/lib/cairn
USER 2379:2379
# The data directory is NAME.etcd in here, unless --data-dir names another.
WORKDIR /var/lib/cairn
VOLUME /var/lib/cairn
EXPOSE 2379 2380
ENTRYPOINT ["/usr/bin/cairn"]
CMD ["server", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://127.0.0.1:2379"]
