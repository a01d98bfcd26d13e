# Closes the cluster with the declaration in $CLOSING, and applies the file $APPLY_FILE. Either may be unset. The
# arguments go to `cairn apply`. The pod is ready once the file `applied` exists.

apply() {
  cairn apply "$@" --wait=1h &
  wait $!
}

trap 'exit 0' TERM
if [ -n "$ROOT_PASSWORD_FILE" ]; then
  set -- --user=root --password-file="$ROOT_PASSWORD_FILE" "$@"
fi
if [ -n "$CLOSING" ]; then
  printf '%s\n' "$CLOSING" >"$TMPDIR/closing"
  # See start.sh. A member that has not seen the cluster closed waits at this socket.
  until [ -e "$TMPDIR/closed" ] || [ -e "$TMPDIR/first" ]; do sleep 0.2; done
  if [ ! -e "$TMPDIR/closed" ]; then
    endpoints=$ETCDCTL_ENDPOINTS ETCDCTL_ENDPOINTS=unix://$TMPDIR/first
    apply "$TMPDIR/closing" "$@"
    ETCDCTL_ENDPOINTS=$endpoints
    touch "$TMPDIR/closed"
  fi
  # This also waits until the member's own port answers.
  apply "$TMPDIR/closing" "$@"
fi
status=0
if [ -n "$APPLY_FILE" ]; then
  apply "$APPLY_FILE" "$@" || status=$?
fi
# A standby takes no writes. Its pods must be ready anyway, or nobody could upgrade or promote it.
while [ $status = 3 ]; do
  touch "$TMPDIR/applied"
  status=0
  apply "$APPLY_FILE" --when-writable "$@" || status=$?
done
[ $status = 0 ] || exit $status
touch "$TMPDIR/applied"
sleep infinity &
wait
