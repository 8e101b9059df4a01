#!/bin/sh
# Has the effects of k3s's script: pods get no time to end.
[ -e /mnt/stand-in.env ] || { echo 'this is not a host of the rig' >&2 && exit 1; }
systemctl stop 'k3s*.service'
doomed=''
level=$(pgrep -d, -f 'k3s/data/[^ ]*/containerd-shim')
while [ -n "$level" ]; do
    doomed="$doomed,$level"
    level=$(pgrep -d, -P "$level")
done
echo "$doomed" | tr , ' ' | xargs -r kill -9
cut -d' ' -f2 /proc/mounts | grep -E '^(/run/k3s|/run/netns/cni-|/var/lib/kubelet/(pods|plugins))' | sort -r |
    while read -r point; do umount --lazy "$point" && rm -rf "$point"; done
ip route flush proto 99
rm -rf /var/lib/cni
iptables-save | grep -v -e KUBE- -e CNI- -e flannel | iptables-restore
touch /run/stand-in-killed
