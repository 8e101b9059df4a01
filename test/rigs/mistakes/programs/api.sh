#!/bin/sh
# Takes its settings from variables that have defaults, and connects only when a request comes.
# shellcheck source=test/rigs/mistakes/programs/common.sh
. /usr/lib/common.sh
is_request || serve "${HTTP_PORT:-8080}"
case $REQUEST_URI in
  / | /api/) ;;
  *) printf 'Status: 404 Not Found\r\n\r\n' && exit ;;
esac
visits=$(redis incr visits) || refuse "$visits"
answer "$visits visits"
