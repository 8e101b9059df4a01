#!/bin/sh
# Takes the URL of its database, and secrets as files. `core migrate` writes the schema, without which `core serve` is not ready.
# shellcheck source=test/rigs/mistakes/programs/common.sh
. /usr/lib/common.sh
if is_request; then
  schema=$(redis get schema) || refuse "$schema"
  [ -n "$schema" ] || refuse 'the database has no schema: run the migrations'
  answer "schema $schema"
fi
: "${DATABASE_URL:?is required}"
address=${DATABASE_URL#redis://}
address=${address%/*}
[ "$DATABASE_URL" = "redis://$address/0" ] || fatal "invalid database URL $DATABASE_URL"
REDIS_PASSWORD=$(cat "${DATABASE_PASSWORD_FILE:-/run/secrets/password}")
export REDIS_HOST="${address%:*}" REDIS_PORT="${address#*:}" REDIS_PASSWORD
case ${1:-} in
  migrate)
    until reply=$(redis set schema 12); do
      log "WARN migration failed, retrying: $reply"
      sleep 2
    done
    ;;
  serve) serve "${PORT:-8080}" ;;
  *) fatal "unknown command \"${1:-}\" for \"core\"" ;;
esac
