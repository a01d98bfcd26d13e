# An example for /etc/cairn.yml: m1, one of three members. On the others, replace m1 and 10.0.0.1 everywhere but in
# initial-cluster. `man cairn-server` has all keys, and `cairn config --config-file=/etc/cairn.yml` checks the file.
name: m1
data-dir: /var/lib/cairn/m1

initial-cluster: m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380
# Write "existing" once the cluster runs. Then machines that lose their disks never begin a second, empty cluster.
initial-cluster-state: new
# Until then, they begin one only if all of them are empty. Leave this out if one of them is a witness.
initial-cluster-needs-all: true

listen-peer-urls: http://10.0.0.1:2380
initial-advertise-peer-urls: http://10.0.0.1:2380
listen-client-urls: http://10.0.0.1:2379,http://127.0.0.1:2379
advertise-client-urls: http://10.0.0.1:2379
# Health and metrics alone, without a certificate.
listen-metrics-urls: http://10.0.0.1:2381

# For people; json is for programs.
log-format: text

# Without this, old versions of keys stay until a client compacts them.
#auto-compaction-retention: 1h

# S3, with the bytes of objects in these folders. The user cairn must own them, and can open no port below 1024.
# Without the last line, the other members reach the folders through a port that changes with each start.
#listen-s3-urls: http://10.0.0.1:9000
#disk: [/var/lib/cairn/m1.objects]
#listen-data-urls: http://10.0.0.1:2382

# Without TLS, everybody who can connect may read and change everything. To switch it on, write https in the URLs of
# peers and clients. /usr/share/doc/cairn/docs/operating/operations.md says how to make the certificates.
#client-transport-security:
#  cert-file: /etc/cairn/m1.pem
#  key-file: /etc/cairn/m1.key
#  trusted-ca-file: /etc/cairn/ca.pem
#peer-transport-security:
#  cert-file: /etc/cairn/m1.pem
#  key-file: /etc/cairn/m1.key
#  trusted-ca-file: /etc/cairn/ca.pem
#  allowed-hostname: cairn-member
