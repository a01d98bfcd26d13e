# Starts a member with the arguments of this script.

# /tmp outlives the container, but not the pod. So deleting the pod withdraws a request that keeps failing.
# A recovery that has begun to write must finish, though.
if [ -e /tmp/recover ] || [ -e /var/lib/cairn/data/member/recovering ]; then
  cairn recover --data-dir=/var/lib/cairn/data --yes
  rm -f /tmp/recover
fi
# An image of 0.4.0 lacks `auto`, and keeps the value of clusterState.
if env -i "$(command -v cairn)" config --initial-cluster-state=auto >/dev/null 2>&1; then
  export ETCD_INITIAL_CLUSTER_STATE=auto
fi

# Runs the member with its clients' ports on loopback, and with a socket for apply.sh.
exec_for_this_pod() {
  for word; do
    shift
    case $word in
      --listen-peer-urls=* | --listen-data-urls=* | --listen-metrics-urls=*) ;;
      --listen-*) word=$(echo "$word" | sed 's/0\.0\.0\.0:/127.0.0.1:/g; s/\[::\]:/[::1]:/g') ;;
    esac
    case $word in --listen-client-urls=*) word=$word,unix://$TMPDIR/first ;; esac
    set -- "$@" "$word"
  done
  exec cairn "$@"
}

# Whoever reaches an open cluster can make itself root. So if the chart closes it, other pods get no port before this
# member has seen it closed. The file $CLOSED_MARK remembers that, because later starts may lack a majority.
if [ -n "$CLOSED_MARK" ]; then
  if [ ! -e "$CLOSED_MARK" ] && [ ! -e "$TMPDIR/closed" ]; then
    exec_for_this_pod "$@" &
    member=$!
    trap 'kill $member; wait $member; exit' TERM
    until [ -e "$TMPDIR/closed" ]; do
      kill -0 $member 2>/dev/null || { wait $member; exit; }
      sleep 0.2
    done
    kill $member
    wait $member
    trap - TERM
  fi
  touch "$CLOSED_MARK" "$TMPDIR/closed"
fi
exec cairn "$@"
