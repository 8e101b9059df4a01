#!/bin/sh
# Reads a file of settings, and does not start without its database and a directory to write to.
# shellcheck source=test/rigs/mistakes/programs/common.sh
. /usr/lib/common.sh
if is_request; then
  edits=$(redis incr edits) || refuse "$edits"
  error=$({ echo "$edits" >"$DATA_DIR/page"; } 2>&1) || refuse "$error"
  answer "$edits edits"
fi
[ "${1:-}" = --config ] || fatal "usage: wiki --config <file>"
settings=$(cat "$2")
export REDIS_HOST REDIS_PORT DATA_DIR=/var/lib/wiki
port=3000
while read -r key _ value; do
  case $key in
    http_port) port=$value ;;
    data_dir) DATA_DIR=$value ;;
    redis_host) REDIS_HOST=$value ;;
    redis_port) REDIS_PORT=$value ;;
    *) log "WARN ignoring the unknown setting $key" ;;
  esac
done <<END
$settings
END
echo $$ >/run/wiki/wiki.pid
mkdir -p "$DATA_DIR/uploads"
reply=$(redis ping) || fatal "cannot open the database: $reply"
serve "$port"
