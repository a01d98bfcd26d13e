# Required: the image that you have built from Cairn's Dockerfile, with its tag.
image: ""
imagePullSecrets: []

# Whether the chart closes the cluster, so that each client needs a login: docs/operating/containers.md#logins.
# Without a value, a new cluster is closed, and an existing one stays as it is.
closed: null
# A Secret with the password of root, as root.password. Without it, the chart makes the Secret RELEASE-root.
rootSecret: ""

# Change it with `helm upgrade`, and not with `kubectl scale`: docs/operating/containers.md#the-number-of-members.
members: 3
# When you lower `members`, a Job first takes those members out of the cluster.
shrink:
  # In a cluster that `apply.file` or you have closed: a Secret with the password of root, as root.password.
  passwordSecret: ""
  # Further flags of its commands, such as a client's certificate.
  flags: []
# Only for an image of 0.4.0: `existing` for members that join a running cluster.
clusterState: new
clusterDomain: cluster.local
# Further flags of `cairn server`.
flags: []
# A stopping pod serves this long, until all nodes and load balancers send new connections elsewhere.
stopDelaySeconds: 10

# A Secret with master.key. It encrypts objects and files, for good: docs/operating/encryption.md.
masterKeySecret: ""

# Backups on a schedule: docs/operating/containers.md#backups-and-restores.
backup:
  # https://HOST/BUCKET/PREFIX, or a folder of extraVolumeMounts that all members share.
  repository: ""
  # A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
  credentialsSecret: ""
  # A Secret with backup.key. A new repository needs it, or `plain`.
  keySecret: ""
  # A new repository needs no key, and is not encrypted.
  plain: false
# If no pod has data, the cluster begins with the newest backup of this repository. The Secrets are as above.
restore:
  repository: ""
  credentialsSecret: ""
  keySecret: ""
  # Further flags of `cairn restore`, such as --backup=NUMBER.
  flags: []

# Further Secrets, files and variables, as in a pod's spec. The members, the restore and the Job of `shrink` get them.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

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

# The user and group of all pods. With `platform`, the chart names none, and OpenShift assigns them. Set it at the first
# install.
userId: 2379
serviceAccount:
  # An existing account for the members, such as one with a cloud's role for backups. Workers never get it.
  name: ""
  # Mounts its token, for sign-on with Kubernetes' accounts: docs/operating/sign-on.md.
  mountToken: false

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
