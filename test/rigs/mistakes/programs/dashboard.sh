#!/bin/sh
# Takes flags, and shows pods from the API with figures from an exporter. It is ready while it may list pods.
# shellcheck source=test/rigs/mistakes/programs/common.sh
. /usr/lib/common.sh
account=/var/run/secrets/kubernetes.io/serviceaccount
if is_request; then
  pods=$(curl -sS -m 4 --fail-with-body --cacert $account/ca.crt -H "Authorization: Bearer $(cat $account/token)" \
    "https://$KUBERNETES_SERVICE_HOST/api/v1/namespaces/$WATCHED/pods?limit=1" 2>&1) ||
    refuse "failed to list *v1.Pod: $(echo "$pods" | tr -d '\n' | sed 's/.*"message": *"\(.*\)", *"reason".*/\1/; s/\\"/"/g')"
  if [ "$REQUEST_URI" = /ready/ ]; then answer ready; fi
  figures=$(curl -fsS -m 4 "$EXPORTER" 2>&1) || refuse "scraping $EXPORTER: $figures"
  answer "$figures"
fi
export WATCHED=default EXPORTER=http://localhost:9100/
port=9090
for flag; do
  case $flag in
    --port=*) port=${flag#*=} ;;
    --namespace=*) WATCHED=${flag#*=} ;;
    --exporter-url=*) EXPORTER=${flag#*=} ;;
    *) echo "flag provided but not defined: ${flag%%=*}" >&2 && exit 2 ;;
  esac
done
[ -r $account/token ] || fatal "open $account/token: no such file or directory"
serve "$port"
