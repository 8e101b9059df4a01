#!/bin/sh
# Prints what its container sees, one fact a line with the value in base64, and then waits for a signal.
# As `idle` it only waits. With INSPECT_EXIT it exits with that code instead of waiting.
fact() { echo "$1 $(base64 -w0)"; }

stop() {
  echo "got $1" 2>/dev/null >>/dev/termination-log
  kill "$!"
  exit 0
}

if [ "${0##*/}" = inspect ]; then
  for name in cmdline environ status mountinfo uid_map gid_map; do fact "$name" <"/proc/$$/$name"; done
  for name in ipc net pid user uts; do readlink "/proc/$$/ns/$name"; done | fact namespaces
  hostname | fact hostname
  pwd | fact directory
  for descriptor in 0 1; do readlink "/proc/$$/fd/$descriptor"; done | fact stdio
  (cd /proc/sys && grep '' kernel/shm_rmid_forced net/ipv4/ip_local_port_range net/ipv4/tcp_keepalive_time) | fact sysctls
  find /etc/hosts /etc/resolv.conf /dev/termination-log /v /var/run/secrets 2>/dev/null | while read -r path; do
    {
      stat -c '%A %u:%g' "$path"
      if [ -L "$path" ]; then readlink "$path"; elif [ -f "$path" ]; then cat "$path" 2>/dev/null; fi
    } | fact "$path"
  done
fi
if [ -n "$INSPECT_EXIT" ]; then exit "$INSPECT_EXIT"; fi

sleep 86400 &
trap 'stop TERM' TERM
trap 'stop USR1' USR1
touch /tmp/waiting 2>/dev/null
echo waiting
wait
