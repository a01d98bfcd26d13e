# Three members on one machine, for trying Cairn: docs/operating/containers.md#compose.
name: cairn

x-member: &member
  build: ../build/packages
  restart: unless-stopped
  stop_grace_period: 30s
  command:
    - server
    - --data-dir=/var/lib/cairn/data
    - --disk=/var/lib/cairn/objects
    - --initial-cluster=m1=http://m1:2380,m2=http://m2:2380,m3=http://m3:2380
    - --initial-cluster-state=auto
    - --listen-peer-urls=http://0.0.0.0:2380
    - --listen-client-urls=http://0.0.0.0:2379
    - --listen-data-urls=http://0.0.0.0:2382
    - --listen-zookeeper-urls=0.0.0.0:2181
    - --listen-s3-urls=http://0.0.0.0:9000
    - --listen-mount-urls=http://0.0.0.0:9400
    - --log-format=text
  healthcheck:
    # With the status 1 the cluster serves, but needs attention.
    test: cairn status >/dev/null || [ $$? = 1 ]
    interval: 5s
    start_period: 60s

services:
  m1:
    <<: *member
    environment:
      ETCD_NAME: m1
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m1:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://m1:2379
    ports: ["127.0.0.1:2379:2379", "127.0.0.1:2181:2181", "127.0.0.1:9000:9000"]
    volumes: ["m1:/var/lib/cairn"]
  m2:
    <<: *member
    environment:
      ETCD_NAME: m2
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m2:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://m2:2379
    ports: ["127.0.0.1:22379:2379", "127.0.0.1:22181:2181", "127.0.0.1:9001:9000"]
    volumes: ["m2:/var/lib/cairn"]
  m3:
    <<: *member
    environment:
      ETCD_NAME: m3
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://m3:2380
      ETCD_ADVERTISE_CLIENT_URLS: http://m3:2379
    ports: ["127.0.0.1:32379:2379", "127.0.0.1:32181:2181", "127.0.0.1:9002:9000"]
    volumes: ["m3:/var/lib/cairn"]

volumes: {m1: {}, m2: {}, m3: {}}
