# ./x package && docker build -t cairn build/packages
#
# Any base with a shell and glibc 2.36 or later will do.
ARG BASE=debian:12-slim
FROM ${BASE}
# Erasure coding is slow without ISA-L. Backups to S3 need the authorities.
RUN if command -v apt-get; then \
      apt-get update && apt-get install -y --no-install-recommends ca-certificates libisal2 && \
      rm -rf /var/lib/apt/lists/*; \
    fi
COPY cairn /usr/bin/cairn
COPY copyright /usr/share/doc/cairn/copyright
RUN install -d -o 2379 -g 2379 -m 700 /var/lib/cairn
USER 2379:2379
# The data directory is NAME.etcd in here, unless --data-dir names another.
WORKDIR /var/lib/cairn
VOLUME /var/lib/cairn
EXPOSE 2379 2380
ENTRYPOINT ["/usr/bin/cairn"]
CMD ["server", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://127.0.0.1:2379"]
