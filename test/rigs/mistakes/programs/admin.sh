#!/bin/sh
# Needs nothing but a password, and takes its port as an argument.
# shellcheck source=test/rigs/mistakes/programs/common.sh
. /usr/lib/common.sh
if is_request; then answer 'sign in'; fi
: "${ADMIN_PASSWORD:?is required}"
[ "${1:-}" = --listen ] || fatal "usage: admin --listen <port>"
serve "$2"
