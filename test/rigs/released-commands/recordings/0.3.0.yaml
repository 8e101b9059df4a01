# What changed in this release. Written by: npm run rig -- released-commands 0.3.0
results:
  balsactl apply -n kube-public -f two-namespaces.yaml: exit 1, prints nothing
  balsactl apply --dry-run -f settings.yaml: exit 0, prints configmap/settings unchanged (dry run) in namespace default
  KUBECONFIG=missing BALSA_DATA_DIR=../data balsactl get configmap settings -o name: exit 1, prints nothing
  balsactl status -o json: exit 0, .version string, .store.leaderId number, .store.memberId number, .store.revision number, .store.raftTerm
    number, .store.raftIndex number, .store.raftAppliedIndex number, .store.diskSize number, .store.diskSizeInUse number, .store.errors
    array, .store.isExternal boolean, .members array, .members[].id number, .members[].name string, .members[].peerUrls array,
    .members[].peerUrls[] string, .members[].clientUrls array, .members[].clientUrls[] string, .members[].isLearner boolean,
    .members[].isLeader boolean, .nodes array, .nodes[].name string, .nodes[].ready boolean, .nodes[].reason string, .nodes[].internalIp
    string, .nodes[].version string, .nodes[].unschedulable boolean, .nodes[].createdUnixSeconds number, .nodes[].problems array,
    .nodes[].componentReport.total number, .nodes[].componentReport.components array, .unhealthyPods array, .podsTotal number, .podsReady
    number, .unhealthyPodsLeftOut number, .failingChecks array, .apiError string, .components array, .components[].server string,
    .components[].name string, .components[].state string, .components[].restarts number, .components[].message string, .plugins.directory
    string, .plugins.items array, .unhealthyWorkloads array, .unhealthyWorkloadsLeftOut number, .podsReplaced number, .componentsTotal
    number, .nodesNotReporting array, .pluginDifferences array, .missingVolumes array, .volumeDecisions array, .stores array,
    .stores[].leaderId number, .stores[].memberId number, .stores[].revision number, .stores[].raftTerm number, .stores[].raftIndex number,
    .stores[].raftAppliedIndex number, .stores[].diskSize number, .stores[].diskSizeInUse number, .stores[].errors array,
    .stores[].isExternal boolean
  balsactl volume list: exit 0, columns NAME | STATUS | CLAIM | RECLAIM | NODE | PATH | SIZE | USED | INODES | OPERATION
  balsactl volume list -o json: exit 0, . array, [].volume string, [].node string, [].path string, [].status string, [].claim string,
    [].reclaimPolicy string, [].size string, [].usedBytes number, [].inodesUsed number, [].availableBytes number, [].measuredAt string
  balsactl undo configmap/settings -y -o json: exit 0, .object string, .namespace string, .revision number, .undoes.revision number,
    .undoes.type string, .undoes.time string, .undoes.isTimeExact boolean, .undoes.manager string, .undoes.user string, .changes array,
    .changes[].object string, .changes[].action string, .changes[].diff array, .changes[].diff[].path string, .changes[].diff[].before.tier
    string, .notes array, .results array, .results[].object string, .results[].outcome string, .results[].notes array
  balsactl migrate check --from .kube/config -o json: exit 1, .source.distribution string, .source.version string, .source.server string,
    .source.clusterUid string, .source.exportedAt string, .settings.serviceCidr string, .settings.clusterDns string, .settings.clusterDomain
    string, .settings.nodePortRange string, .moves.configmaps number, .moves.endpoints number, .moves.namespaces number,
    .moves.persistentvolumeclaims number, .moves.persistentvolumes number, .moves.pods number, .moves.serviceaccounts number,
    .moves.deployments.apps number, .moves.replicasets.apps number, .moves.ingressclasses.networking.k8s.io number,
    .moves.clusterrolebindings.rbac.authorization.k8s.io number, .moves.rolebindings.rbac.authorization.k8s.io number,
    .moves.roles.rbac.authorization.k8s.io number, .moves.storageclasses.storage.k8s.io number, .moves.nodes.metrics.k8s.io number,
    .moves.pods.metrics.k8s.io number, .copied array, .copied[] string, .replaced array, .replaced[].name string, .replaced[].by string,
    .replaced[].objects array, .replaced[].objects[] string, .needingTraefik array, .ownParts array, .ownParts[].part string,
    .ownParts[].object string, .findings array, .findings[].id string, .findings[].severity string, .findings[].what string,
    .findings[].wayOut string, .findings[].subjects array, .findings[].subjects[] string
flags:
  balsactl: -V, --version, --kubeconfig=*, --context=*, --server=*
  balsactl snapshot restore: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, --backup-config=*,
    --repository, --repository=*, --volumes=servers, --volumes=all, --volumes=none, --dry-run, --data-dir=*, --node-name=*, --node-ip=*,
    --role=*, --member=*, --cluster-token=*, --replace, -o=json, --output=json
  balsactl snapshot list: --backup-config=*, --repository, --repository=*, --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*,
    --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, -o=json,
    --output=json
  balsactl node drain: --seconds=*, --move-volumes, --to=*, --force, -o=json, --output=json
  balsactl node remove: --drain-seconds=*, --leave-volumes, -o=json, --output=json
  balsactl doctor: --role=*, --data-dir=*, --run-dir=*, --cni-bin-dir=*, --snapshotter=*, --docker, --container-runtime-endpoint=*,
    --pod-cidr=*, --service-cidr=*, --k3s-config=*, -o=json, --output=json
  balsactl install: --config=*, --data-dir=*, --run-dir=*, --k3s-config=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*,
    --k3s-names=*, --node-external-ip=*, --node-label=*, --node-taint=*, --cloud-provider=*, --provider-id=*, --remote-upgrade=*,
    --log-level=*, --join=*, --token=*, --token-file=*, --server-token-file=*, --api-address=*, --manifests-dir=*, --tls-san=*,
    --tls-min-version=*, --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*, --etcd-keyfile=*,
    --bind-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*, --join-port=*,
    --api-relay-port=*, --proxy-health-port=*, --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*,
    --ingress-controller=*, --ingress-trusted-proxies=*, --ingress-proxy-protocol=*, --ingress-access-log=*, --ingress-nginx-class=*,
    --ingress-traefik-class=*, --ingress-default-certificate=*, --ingress-redirect-https=*, --ingress-exclusive-hosts=*, --acme-email=*,
    --acme-server=*, --acme-ca-file=*, --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --cluster-domain=*,
    --cluster-dns=*, --resolv-conf=*, --network-encryption=*, --pod-routing=*, --proxy-mode=*, --load-balancer-pool=*, --cni-bin-dir=*,
    --external-cni-conf-dir=*, --external-cni-bin-dir=*, --max-pods=*, --offline-start=*, --pod-manifest-path=*, --images-dir=*,
    --pod-logs-dir=*, --allowed-unsafe-sysctls=*, --docker, --docker=*, --container-runtime-endpoint=*, --snapshotter=*,
    --default-runtime=*, --cgroup-driver=*, --shutdown-grace-period=*, --shutdown-grace-period-critical-pods=*, --system-reserved=*,
    --kube-reserved=*, --pod-max-pids=*, --eviction-hard=*, --eviction-soft=*, --eviction-soft-grace-period=*,
    --eviction-max-pod-grace-period=*, --eviction-minimum-reclaim=*, --eviction-pressure-transition-period=*, --registry-auth-file=*,
    --private-registry=*, --disable-default-registry-endpoint, --disable-default-registry-endpoint=*, --image-credential-provider-config=*,
    --image-credential-provider-bin-dir=*, --image-gc-high-threshold=*, --image-gc-low-threshold=*, --minimum-image-ttl-duration=*,
    --container-log-max-size=*, --container-log-max-files=*, --backup-config=*, --etcd-s3-endpoint=*, --etcd-s3-bucket=*,
    --etcd-s3-folder=*, --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*,
    --etcd-s3-timeout=*, --etcd-s3-retention=*, --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*,
    --history-retention=*, --history-max-bytes=*, --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*,
    --disable-admission-plugins=*, --admission-control-config-file=*, --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*,
    --audit-log-maxbackup=*, --audit-log-maxage=*, --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*,
    --service-account-issuer=*, --authentication-config=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*,
    --oidc-username-claim=*, --oidc-username-prefix=*, --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*,
    --oidc-signing-algs=*, --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*,
    --authorization-config=*, --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --root=*, --no-start, -o=json, --output=json
  balsad: --config=*, --data-dir=*, --run-dir=*, --k3s-config=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*,
    --k3s-names=*, --node-external-ip=*, --node-label=*, --node-taint=*, --cloud-provider=*, --provider-id=*, --remote-upgrade=*,
    --log-level=*, --join=*, --token=*, --token-file=*, --server-token-file=*, --api-address=*, --manifests-dir=*, --tls-san=*,
    --tls-min-version=*, --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*, --etcd-keyfile=*,
    --bind-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*, --join-port=*,
    --api-relay-port=*, --proxy-health-port=*, --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*,
    --ingress-controller=*, --ingress-trusted-proxies=*, --ingress-proxy-protocol=*, --ingress-access-log=*, --ingress-nginx-class=*,
    --ingress-traefik-class=*, --ingress-default-certificate=*, --ingress-redirect-https=*, --ingress-exclusive-hosts=*, --acme-email=*,
    --acme-server=*, --acme-ca-file=*, --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --cluster-domain=*,
    --cluster-dns=*, --resolv-conf=*, --network-encryption=*, --pod-routing=*, --proxy-mode=*, --load-balancer-pool=*, --cni-bin-dir=*,
    --external-cni-conf-dir=*, --external-cni-bin-dir=*, --max-pods=*, --offline-start=*, --pod-manifest-path=*, --images-dir=*,
    --pod-logs-dir=*, --allowed-unsafe-sysctls=*, --docker, --docker=*, --container-runtime-endpoint=*, --snapshotter=*,
    --default-runtime=*, --cgroup-driver=*, --shutdown-grace-period=*, --shutdown-grace-period-critical-pods=*, --system-reserved=*,
    --kube-reserved=*, --pod-max-pids=*, --eviction-hard=*, --eviction-soft=*, --eviction-soft-grace-period=*,
    --eviction-max-pod-grace-period=*, --eviction-minimum-reclaim=*, --eviction-pressure-transition-period=*, --registry-auth-file=*,
    --private-registry=*, --disable-default-registry-endpoint, --disable-default-registry-endpoint=*, --image-credential-provider-config=*,
    --image-credential-provider-bin-dir=*, --image-gc-high-threshold=*, --image-gc-low-threshold=*, --minimum-image-ttl-duration=*,
    --container-log-max-size=*, --container-log-max-files=*, --backup-config=*, --etcd-s3-endpoint=*, --etcd-s3-bucket=*,
    --etcd-s3-folder=*, --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*,
    --etcd-s3-timeout=*, --etcd-s3-retention=*, --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*,
    --history-retention=*, --history-max-bytes=*, --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*,
    --disable-admission-plugins=*, --admission-control-config-file=*, --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*,
    --audit-log-maxbackup=*, --audit-log-maxage=*, --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*,
    --service-account-issuer=*, --authentication-config=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*,
    --oidc-username-claim=*, --oidc-username-prefix=*, --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*,
    --oidc-signing-algs=*, --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*,
    --authorization-config=*, --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --clean, --keep-volumes, --yes, --cluster-reset, --move-to-etcd=*, --stop-all, -V, --version
  balsactl undo: -n=*, --namespace=*, --to=*, --dry-run, --no-backup, -y, --yes, -o=json, --output=json
  balsactl volume backup: --all, -n=*, --namespace=*, -o=json, --output=json
  balsactl volume backups: -n=*, --namespace=*, -A, --all-namespaces, -o=json, --output=json
  balsactl volume restore: --backup=*, --into=*, --force, --from-node=*, --to=*, -y, --yes, -n=*, --namespace=*, -o=json, --output=json
  balsactl volume move: --to=*, --force, -n=*, --namespace=*, -o=json, --output=json
  balsactl volume cancel: -n=*, --namespace=*, -o=json, --output=json
  balsactl volume accept: --node=*, --timeout=*, -o=json, --output=json
  balsactl migrate: ""
  balsactl migrate check: --from=*, -o=json, --output=json
  balsactl migrate export: --from=*, --skip-unreadable, -o=json, --output=json
  balsactl migrate import: --old-node=*, --node=*, --volume-dir=*, --skip-refused, --timeout=*, --abort, -o=json, --output=json
  balsactl migrate volumes: --old-node=*, --prepare, -o=json, --output=json
  balsactl support-bundle: --force, --timeout=*, --data-dir=*, --run-dir=*, -o=json, --output=json
  balsad rejoin: ""
  balsad crio-config: ""
  balsad server: ""
  balsad agent: ""
