# shellcheck shell=sh
# Shared by the programs. Each starts httpd, which runs the same program again for each request to a path that ends in a slash.
set -eu
program=${PROGRAM:-$(basename "$0")}

log() { echo "$(date -u +%Y-%m-%dT%H:%M:%SZ) $*" >&2; }

fatal() {
  log "FATAL $*"
  exit 1
}

is_request() { [ -n "${GATEWAY_INTERFACE:-}" ]; }

serve() {
  log "INFO listening on :$1"
  PROGRAM=$program exec httpd -f -p "$1" -h "/srv/$program"
}

# The answer names the program and its namespace, so that a test knows who has answered.
answer() {
  printf 'Content-Type: text/plain\r\n\r\n%s of %s: %s\n' "$program" "$(sed -n 's/^search \([^.]*\).*/\1/p' /etc/resolv.conf)" "$*"
  exit 0
}

refuse() {
  log "ERROR GET $REQUEST_URI: $*"
  printf 'Status: 500 Internal Server Error\r\nContent-Type: text/plain\r\n\r\ninternal error\n'
  exit 0
}

# Prints the reply, or the error.
redis() { REDISCLI_AUTH=${REDIS_PASSWORD:-} redis-cli -e -t 4 -h "${REDIS_HOST:-localhost}" -p "${REDIS_PORT:-6379}" "$@" 2>&1; }
