# Closes the cluster with the password in the file $ROOT_PASSWORD_FILE, and applies the file $APPLY_FILE. Either may be
# unset. The arguments go to `cairn apply`. The pod is ready once the file `applied` exists.

trap 'exit 0' TERM
if [ -n "$ROOT_PASSWORD_FILE" ]; then
  set -- --user=root --password-file="$ROOT_PASSWORD_FILE" "$@"
  echo "closed: {root-password-file: $ROOT_PASSWORD_FILE}" | cairn apply - --wait=1h "$@" &
  wait $!
fi
if [ -n "$APPLY_FILE" ]; then
  cairn apply "$APPLY_FILE" --wait=1h "$@" &
  wait $!
fi
touch "$TMPDIR/applied"
sleep infinity &
wait
