# Starts a member with the arguments of this script.

# /tmp outlives the container, but not the pod. So deleting the pod withdraws a request that keeps failing.
if [ -e /tmp/recover ]; then
  cairn recover --data-dir=/var/lib/cairn/data --yes
  rm /tmp/recover
fi
# An image of 0.4.0 lacks `auto`, and keeps the value of clusterState.
if env -i "$(command -v cairn)" config --initial-cluster-state=auto >/dev/null 2>&1; then
  export ETCD_INITIAL_CLUSTER_STATE=auto
fi
exec cairn "$@"
