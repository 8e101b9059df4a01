# What changed in this release. Written by: npm run rig -- released-commands 0.4.0
results:
  balsactl apply -n kube-public -f two-namespaces.yaml: exit 0, prints configmap/app created; configmap/dashboard created
  KUBECONFIG=missing BALSA_DATA_DIR=../data balsactl get configmap settings -o name: exit 0, prints configmap/settings
  balsactl status -o json: exit 0, .version string, .store.leaderId number, .store.memberId number, .store.revision number, .store.raftTerm
    number, .store.raftIndex number, .store.raftAppliedIndex number, .store.diskSize number, .store.diskSizeInUse number, .store.errors
    array, .store.isExternal boolean, .members array, .members[].id number, .members[].name string, .members[].peerUrls array,
    .members[].peerUrls[] string, .members[].clientUrls array, .members[].clientUrls[] string, .members[].isLearner boolean,
    .members[].isLeader boolean, .nodes array, .nodes[].name string, .nodes[].ready boolean, .nodes[].reason string, .nodes[].internalIp
    string, .nodes[].version string, .nodes[].unschedulable boolean, .nodes[].createdUnixSeconds number, .nodes[].problems array,
    .nodes[].componentReport.total number, .nodes[].componentReport.components array, .unhealthyPods array, .podsTotal number, .podsReady
    number, .unhealthyPodsLeftOut number, .failingChecks array, .apiError string, .components array, .components[].server string,
    .components[].name string, .components[].state string, .components[].restarts number, .components[].message string, .plugins.directory
    string, .plugins.items array, .unhealthyWorkloads array, .unhealthyWorkloadsLeftOut number, .podsReplaced number, .causes array,
    .notExplained array, .componentsTotal number, .nodesNotReporting array, .pluginDifferences array, .missingVolumes array,
    .volumeDecisions array, .stores array, .stores[].leaderId number, .stores[].memberId number, .stores[].revision number,
    .stores[].raftTerm number, .stores[].raftIndex number, .stores[].raftAppliedIndex number, .stores[].diskSize number,
    .stores[].diskSizeInUse number, .stores[].errors array, .stores[].isExternal boolean
  balsactl migrate check --from .kube/config -o json: exit 1, .source.distribution string, .source.version string, .source.server string,
    .source.clusterUid string, .source.exportedAt string, .settings.serviceCidr string, .settings.clusterDns string, .settings.clusterDomain
    string, .settings.nodePortRange string, .moves.configmaps number, .moves.endpoints number, .moves.namespaces number,
    .moves.persistentvolumeclaims number, .moves.persistentvolumes number, .moves.pods number, .moves.serviceaccounts number,
    .moves.deployments.apps number, .moves.replicasets.apps number, .moves.ingressclasses.networking.k8s.io number,
    .moves.clusterrolebindings.rbac.authorization.k8s.io number, .moves.clusterroles.rbac.authorization.k8s.io number,
    .moves.rolebindings.rbac.authorization.k8s.io number, .moves.roles.rbac.authorization.k8s.io number,
    .moves.storageclasses.storage.k8s.io number, .moves.nodes.metrics.k8s.io number, .moves.pods.metrics.k8s.io number, .copied array,
    .copied[] string, .replaced array, .replaced[].name string, .replaced[].by string, .replaced[].objects array, .replaced[].objects[]
    string, .needingTraefik array, .ownParts array, .ownParts[].part string, .ownParts[].object string, .findings array, .findings[].id
    string, .findings[].severity string, .findings[].what string, .findings[].wayOut string, .findings[].subjects array,
    .findings[].subjects[] string, .plan array
flags:
  balsactl status: -o=json, -o=yaml, --output=json, --output=yaml, --no-causes
  balsactl delete: -n=*, --namespace=*, -l=*, --selector=*, --grace-period=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl logs: -n=*, --namespace=*, -l=*, --selector=*, -c=*, --container=*, -f, --follow, -p, --previous, --timestamps, --tail=*,
    --since=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl port-forward: -n=*, --namespace=*, --address=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl token create: --role=*, --ttl=*, --description=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl token list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl token delete: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl member list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl member remove: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl member promote: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl member demote: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl leader transfer: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl snapshot save: --without-keys, --s3, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl snapshot status: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, -o=json, -o=yaml,
    --output=json, --output=yaml
  balsactl snapshot restore: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, --backup-config=*,
    --repository, --repository=*, --volumes=servers, --volumes=all, --volumes=none, --dry-run, --trial, --data-dir=*, --node-name=*,
    --node-ip=*, --role=*, --member=*, --cluster-token=*, --replace, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl snapshot schedule: --every=*, --keep=*, --directory=*, --off, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl snapshot list: --backup-config=*, --repository, --repository=*, --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*,
    --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, -o=json,
    -o=yaml, --output=json, --output=yaml
  balsactl node cordon: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl node uncordon: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl node drain: --timeout=*, --seconds=*, --move-volumes, --to=*, --force, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl node remove: --timeout=*, --drain-seconds=*, --leave-volumes, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume list: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume backup: --all, -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume backups: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume restore: --backup=*, --into=*, --force, --from-node=*, --to=*, -y, --yes, -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume move: --to=*, --force, -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume cancel: -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume accept: --node=*, --timeout=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume remove: --node=*, --timeout=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl migrate check: --from=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl migrate export: --from=*, --skip-unreadable, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl migrate import: --old-node=*, --node=*, --volume-dir=*, --skip-refused, --timeout=*, --wait, --abort, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl migrate volumes: --old-node=*, --prepare, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl image import: --node=*, -o=json, -o=yaml, --output=json, --output=yaml, --name=*
  balsactl image list: --node=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl image remove: --node=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl ca rotate: --force, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl secrets-encrypt status: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl secrets-encrypt rotate: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl config list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl config get: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl config set: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl config unset: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl plugin list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl plugin remove: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl doctor: --role=*, --data-dir=*, --run-dir=*, --cni-bin-dir=*, --snapshotter=*, --docker, --container-runtime-endpoint=*,
    --pod-cidr=*, --service-cidr=*, --k3s-config=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl support-bundle: --force, --timeout=*, --data-dir=*, --run-dir=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl describe: -n=*, --namespace=*, -A, --all-namespaces, -l=*, --selector=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl why: -n=*, --namespace=*, --from=*, --passive, -v, --verbose, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl history: -n=*, --namespace=*, --at=*, --limit=*, --no-status, --show-secrets, --full, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl undo: -n=*, --namespace=*, --to=*, --dry-run, --no-backup, -y, --yes, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl trace: -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl rollout status: -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml, --timeout=*, --no-watch
  balsactl top nodes: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top node: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top no: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top pods: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top pod: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top po: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl explain: --recursive, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl cert list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl compact: --revision=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl daemon logs: -f, --follow, --tail=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl dev up: --name=*, -o=json, -o=yaml, --output=json, --output=yaml, --nodes=*, --real, --disable=*
  balsactl dev down: --name=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl dev list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl dev envtest: --dir=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl install: --config=*, --data-dir=*, --run-dir=*, --k3s-config=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*,
    --k3s-names=*, --node-external-ip=*, --node-label=*, --node-taint=*, --cloud-provider=*, --provider-id=*, --remote-upgrade=*,
    --log-level=*, --join=*, --token=*, --token-file=*, --server-token-file=*, --api-address=*, --manifests-dir=*, --tls-san=*, --profile=*,
    --tls-min-version=*, --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*, --etcd-keyfile=*,
    --bind-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*, --join-port=*,
    --api-relay-port=*, --proxy-health-port=*, --nodeport-addresses=*, --ingress-bind-address=*, --ingress-http-port=*,
    --ingress-https-port=*, --ingress-metrics-port=*, --ingress-controller=*, --ingress-trusted-proxies=*, --ingress-proxy-protocol=*,
    --ingress-access-log=*, --ingress-nginx-class=*, --ingress-traefik-class=*, --ingress-default-certificate=*, --ingress-redirect-https=*,
    --ingress-exclusive-hosts=*, --acme-email=*, --acme-server=*, --acme-ca-file=*, --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*,
    --node-port-range=*, --cluster-domain=*, --cluster-dns=*, --resolv-conf=*, --network-encryption=*, --pod-routing=*, --proxy-mode=*,
    --load-balancer-pool=*, --cni-bin-dir=*, --external-cni-conf-dir=*, --external-cni-bin-dir=*, --max-pods=*, --offline-start=*,
    --pod-manifest-path=*, --images-dir=*, --pod-logs-dir=*, --allowed-unsafe-sysctls=*, --docker, --docker=*,
    --container-runtime-endpoint=*, --snapshotter=*, --default-runtime=*, --cgroup-driver=*, --shutdown-grace-period=*,
    --shutdown-grace-period-critical-pods=*, --system-reserved=*, --kube-reserved=*, --pod-max-pids=*, --eviction-hard=*, --eviction-soft=*,
    --eviction-soft-grace-period=*, --eviction-max-pod-grace-period=*, --eviction-minimum-reclaim=*,
    --eviction-pressure-transition-period=*, --registry-auth-file=*, --private-registry=*, --disable-default-registry-endpoint,
    --disable-default-registry-endpoint=*, --image-credential-provider-config=*, --image-credential-provider-bin-dir=*,
    --image-gc-high-threshold=*, --image-gc-low-threshold=*, --minimum-image-ttl-duration=*, --container-log-max-size=*,
    --container-log-max-files=*, --backup-config=*, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, --etcd-s3-retention=*,
    --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*, --history-retention=*, --history-max-bytes=*,
    --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*, --disable-admission-plugins=*,
    --admission-control-config-file=*, --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*, --audit-log-maxbackup=*,
    --audit-log-maxage=*, --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*, --service-account-issuer=*,
    --authentication-config=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*,
    --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*,
    --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*, --authorization-config=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --help-all, --root=*, --no-start, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl uninstall: --clean, --keep-volumes, -y, --yes, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl upgrade: --sha256=*, --public-key=*, --skip=*, --snapshot-dir=*, --no-snapshot, --timeout=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl kubeconfig: --to=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsad: --config=*, --data-dir=*, --run-dir=*, --k3s-config=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*,
    --k3s-names=*, --node-external-ip=*, --node-label=*, --node-taint=*, --cloud-provider=*, --provider-id=*, --remote-upgrade=*,
    --log-level=*, --join=*, --token=*, --token-file=*, --server-token-file=*, --api-address=*, --manifests-dir=*, --tls-san=*, --profile=*,
    --tls-min-version=*, --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*, --etcd-keyfile=*,
    --bind-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*, --join-port=*,
    --api-relay-port=*, --proxy-health-port=*, --nodeport-addresses=*, --ingress-bind-address=*, --ingress-http-port=*,
    --ingress-https-port=*, --ingress-metrics-port=*, --ingress-controller=*, --ingress-trusted-proxies=*, --ingress-proxy-protocol=*,
    --ingress-access-log=*, --ingress-nginx-class=*, --ingress-traefik-class=*, --ingress-default-certificate=*, --ingress-redirect-https=*,
    --ingress-exclusive-hosts=*, --acme-email=*, --acme-server=*, --acme-ca-file=*, --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*,
    --node-port-range=*, --cluster-domain=*, --cluster-dns=*, --resolv-conf=*, --network-encryption=*, --pod-routing=*, --proxy-mode=*,
    --load-balancer-pool=*, --cni-bin-dir=*, --external-cni-conf-dir=*, --external-cni-bin-dir=*, --max-pods=*, --offline-start=*,
    --pod-manifest-path=*, --images-dir=*, --pod-logs-dir=*, --allowed-unsafe-sysctls=*, --docker, --docker=*,
    --container-runtime-endpoint=*, --snapshotter=*, --default-runtime=*, --cgroup-driver=*, --shutdown-grace-period=*,
    --shutdown-grace-period-critical-pods=*, --system-reserved=*, --kube-reserved=*, --pod-max-pids=*, --eviction-hard=*, --eviction-soft=*,
    --eviction-soft-grace-period=*, --eviction-max-pod-grace-period=*, --eviction-minimum-reclaim=*,
    --eviction-pressure-transition-period=*, --registry-auth-file=*, --private-registry=*, --disable-default-registry-endpoint,
    --disable-default-registry-endpoint=*, --image-credential-provider-config=*, --image-credential-provider-bin-dir=*,
    --image-gc-high-threshold=*, --image-gc-low-threshold=*, --minimum-image-ttl-duration=*, --container-log-max-size=*,
    --container-log-max-files=*, --backup-config=*, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, --etcd-s3-retention=*,
    --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*, --history-retention=*, --history-max-bytes=*,
    --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*, --disable-admission-plugins=*,
    --admission-control-config-file=*, --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*, --audit-log-maxbackup=*,
    --audit-log-maxage=*, --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*, --service-account-issuer=*,
    --authentication-config=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*,
    --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*,
    --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*, --authorization-config=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --help-all, --clean, --keep-volumes, --yes, --cluster-reset, --move-to-etcd=*, --stop-all, -V, --version
