#!/bin/sh
# Reports on a directory of the host.
# shellcheck source=test/rigs/mistakes/programs/common.sh
. /usr/lib/common.sh
if is_request; then
  load=$(cat "$PROC_PATH/loadavg" 2>&1) || refuse "$load"
  answer "load $load"
fi
export PROC_PATH=/proc
port=9100
for flag; do
  case $flag in
    --web.listen-address=:*) port=${flag#*:} ;;
    --path.procfs=*) PROC_PATH=${flag#*=} ;;
    *) echo "exporter: error: unknown long flag '${flag%%=*}', try --help" >&2 && exit 1 ;;
  esac
done
[ -d "$PROC_PATH" ] || fatal "could not read $PROC_PATH: no such file or directory"
serve "$port"
