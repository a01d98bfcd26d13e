# Required: the image that you have built from Cairn's Dockerfile, with its tag.
image: ""
imagePullSecrets: []

# To change the number later, see docs/operating/setup.md#containers.
members: 3
# `existing` for members that join a running cluster.
clusterState: new
clusterDomain: cluster.local
# Further flags of `cairn server`.
flags: []

# etcd's API, SQLite volumes and the console are always on.
services:
  zookeeper: true
  s3: true
  mount: true

# Buckets, users, keys and stores that must exist before a pod is ready: docs/operating/apply.md.
apply:
  # The text of a file for `cairn apply`, as from --set-file apply.file=FILE.
  file: ""
  # A Secret. The file finds its entries as /secrets/NAME.
  secret: ""
  # Further flags of `cairn apply`.
  flags: []
  resources:
    requests: {cpu: 10m, memory: 16Mi}
    limits: {memory: 256Mi}

# Each member's volume for its log and stores. Without a class, the cluster's default is used.
data:
  size: 20Gi
  storageClass: ""
# Each member's volumes for the bytes of objects and files.
disks:
  count: 1
  size: 100Gi
  storageClass: ""

# A Secret with tls.crt, tls.key and ca.crt. It switches TLS on for all ports but that of probes and metrics.
tlsSecret: ""
# Lets only this release's pods reach the peer port and the data port.
networkPolicy: true

# No two members share a value of this label of nodes. Empty: they may, as on a trial cluster of one node.
spreadBy: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
# A member sizes its caches by the limit of memory.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

workers:
  count: 0
  # A Secret with a token from `cairn node add` for each worker, under the name of its pod.
  tokenSecret: ""
  # With TLS, the workers' own Secret from the same authority. Its certificate must not name a member.
  tlsSecret: ""
  # Empty: that of the members. Jobs can run only the programs in it.
  image: ""
  # A restricted pod cannot make the sandbox.
  flags: [--isolation=none, --slots=2]
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
