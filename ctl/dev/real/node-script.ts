/**
 * Runs as process 1 of a node's new namespaces, and makes them look like a host of its own. Then runs its arguments. The node has
 * its own /run, /var/lib and /var/log, so it cannot see an installation of the host. No mount reaches the host.
 */
export const nodeScript: string = `
mount() { command mount --no-mtab "$@"; }

ip link set lo up
ip link add eth0 type veth peer name "$NODE_NAME" netns "$NODE_SWITCH"
nsenter --net="$NODE_SWITCH" ip link set "$NODE_NAME" master br0 up
ip address add "$NODE_ADDRESS/24" dev eth0
ip link set eth0 up
ip route add default via "$NODE_GATEWAY"

mount -t proc proc /proc
echo "$NODE_NAME" > /proc/sys/kernel/hostname

# The node's cgroup becomes the root of each hierarchy.
hierarchies=$(grep -E '^[^ ]+ /sys/fs/cgroup[^ ]* cgroup2? ' /proc/mounts)
while read -r source point type options _; do
  umount --no-mtab -l "$point"
  mount -t "$type" -o "$(echo "$options" | sed 's/,release_agent=[^,]*//')" "$source" "$point"
  # In cgroup v2 only a cgroup without processes hands controllers on.
  if [ "$type" = cgroup2 ]; then mkdir "$point/init"; echo $$ > "$point/init/cgroup.procs"; fi
done <<END
$hierarchies
END

cd "$NODE_DIRECTORY"
mkdir -p run var/lib var/log
mount -t tmpfs -o mode=755 tmpfs run
resolver=$(readlink -m /etc/resolv.conf)
case $resolver in
  /run/*) mkdir -p ".\${resolver%/*}"; cp resolv.conf ".$resolver" ;;
  *) if [ -e "$resolver" ]; then mount --bind resolv.conf "$resolver"; fi ;;
esac
# Balsa and Node.js may be installed in what is about to be hidden.
while read -r kept; do
  if [ -n "$kept" ]; then mkdir -p ".$kept"; mount --rbind "$kept" ".$kept"; fi
done <<END
$NODE_KEPT
END
for own in var/log var/lib run; do mount --no-canonicalize --rbind "$own" "/$own"; done
# containerd would create /opt/containerd.
if [ -d /opt ]; then mount --rbind /opt /opt; mount -o remount,bind,ro /opt; fi
mount --make-rshared /
cd /

# The shell stays, to reap orphans.
"$@" &
wait $!
`;
