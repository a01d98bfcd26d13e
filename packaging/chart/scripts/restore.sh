# Restores the first pod as a cluster of one, which the other pods then join. The arguments go to `cairn restore`.
#
# It does so only where the pods would otherwise begin an empty cluster: all answer, and none has data. They cannot
# begin meanwhile, because this pod does not answer them. So a first pod that later loses its volume restores nothing.

data=/var/lib/cairn/data
[[ $POD == *-0 && -z $(ls -A $data 2>/dev/null) ]] || exit 0
trap 'exit 1' TERM

# The image has no curl.
ask() {
  printf 'GET /health HTTP/1.0\r\n\r\n' |
    timeout 10 bash -c "exec 3<>/dev/tcp/$1/2381 && cat >&3 && cat <&3" 2>/dev/null
}

told=
while :; do
  silent=
  for member in ${ETCD_INITIAL_CLUSTER//,/ }; do
    name=${member%%=*}
    [[ $name != "$POD" ]] || continue
    case $(ask "$name.$DOMAIN") in
      *"it has no data"*) ;;
      *'"health"'*) echo "restoring nothing, because $name has data"; exit 0 ;;
      *) silent+=" $name" ;;
    esac
  done
  [[ $silent ]] || break
  [[ $silent == "$told" ]] || echo "the restore waits until these pods say that they have no data:$silent"
  told=$silent
  sleep 3
done

rm -rf $data.partial
cairn restore --name="$POD" --data-dir=$data.partial "$@" &
wait $!
mv -T $data.partial $data
sync ${data%/*}
