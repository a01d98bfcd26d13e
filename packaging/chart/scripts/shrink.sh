# Takes the members in $LEAVING out of the cluster, one by one. The arguments go to each command. It may be repeated.

for name in $LEAVING; do
  members=$(cairn member ls --json "$@")
  case $members in *"\"$name\""*) ;; *) continue ;; esac
  # The flag also lets stripes that need more machines than stay become copies again, as 2+2 must on three.
  [ "$DISKS" = 0 ] || cairn disk drain "$name" --fewer-copies "$@"
  # The cluster refuses while a store still needs this member, in place of the one that left before.
  tries=60
  until cairn member rm "$name" --yes "$@"; do
    tries=$((tries - 1))
    [ $tries -gt 0 ] || exit 1
    sleep 5
  done
done
