#!/bin/sh
# Makes this Debian 12 host a server of a cluster:
#
#   provision.sh <package> <own address>                              the first one: creates the cluster
#   provision.sh <package> <own address> <first server> <token>       the others: join it
#
# With BALSA_SERVER_TOKEN_FILE in the environment of all, they need no <token> and may run in any order.
# BALSA_API_ADDRESS in the environment of the first: a free address that all servers share for the API.
# Safe to repeat. Ends when the node is Ready.
set -eu

package=$1
address=$2
first=${3:-}
token=${4:-}

export DEBIAN_FRONTEND=noninteractive
if ! apt-get install -y --no-install-recommends "$package" >/dev/null 2>&1; then
    apt-get update -qq
    apt-get install -y -qq --no-install-recommends "$package"
fi
# Balsa runs a containerd and an HAProxy of its own.
systemctl disable --now containerd haproxy >/dev/null 2>&1 || true

set -- --node-ip "$address" ${BALSA_SERVER_TOKEN_FILE:+--server-token-file "$BALSA_SERVER_TOKEN_FILE"}
if [ -e /var/lib/balsa/store ] || [ -z "$first" ] || [ "$first" = "$address" ]; then
    balsactl install "$@" ${BALSA_API_ADDRESS:+--api-address "$BALSA_API_ADDRESS"}
else
    balsactl install "$@" --join "$first" ${token:+--token "$token"} --role server,agent
fi
balsactl status || true
