#!/bin/sh
# Has the effects of k3s's script.
k3s-killall.sh || exit
find /usr/local/bin -type l \( -name kubectl -o -name ctr \) -delete
rm -rf /etc/systemd/system/k3s* /usr/local/bin/k3s* /etc/rancher/k3s /run/k3s /var/lib/rancher/k3s /var/lib/kubelet
systemctl daemon-reload
