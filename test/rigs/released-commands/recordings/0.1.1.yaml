# What changed in this release. Written by: npm run rig -- released-commands 0.1.1
results:
  KUBECONFIG=missing BALSA_DATA_DIR=../data balsactl get configmap settings -o name: exit 0, prints configmap/settings
  balsactl snapshot save saved.snapshot -o json: exit 0, .file string, .hash number, .revision number, .totalKeys number, .totalSize number,
    .format number, .version string, .takenAt string, .server string, .servers array, .servers[] string, .clusterId string,
    .settings.podCidr string, .settings.nodeCidrMaskSize number, .settings.serviceCidr string, .settings.nodePortRange.from number,
    .settings.nodePortRange.to number, .settings.clusterDomain string, .settings.clusterDns string, .encrypted boolean, .hasKeys boolean,
    .hasSecretsKey boolean
  balsactl snapshot status saved.snapshot -o json: exit 0, .file string, .hash number, .revision number, .totalKeys number, .totalSize number,
    .format number, .version string, .takenAt string, .server string, .servers array, .servers[] string, .clusterId string,
    .settings.podCidr string, .settings.nodeCidrMaskSize number, .settings.serviceCidr string, .settings.nodePortRange.from number,
    .settings.nodePortRange.to number, .settings.clusterDomain string, .settings.clusterDns string, .encrypted boolean, .hasKeys boolean,
    .hasSecretsKey boolean
  balsactl status -o json: exit 0, .version string, .store.leaderId number, .store.memberId number, .store.revision number, .store.raftTerm
    number, .store.raftIndex number, .store.raftAppliedIndex number, .store.diskSize number, .store.diskSizeInUse number, .store.errors
    array, .store.isExternal boolean, .members array, .members[].id number, .members[].name string, .members[].peerUrls array,
    .members[].peerUrls[] string, .members[].clientUrls array, .members[].clientUrls[] string, .members[].isLearner boolean,
    .members[].isLeader boolean, .nodes array, .nodes[].name string, .nodes[].ready boolean, .nodes[].reason string, .nodes[].internalIp
    string, .nodes[].version string, .nodes[].unschedulable boolean, .nodes[].createdUnixSeconds number, .unhealthyPods array, .podsTotal
    number, .podsReady number, .unhealthyPodsLeftOut number, .failingChecks array, .apiError string, .components array, .components[].server
    string, .components[].name string, .components[].state string, .components[].restarts number, .components[].message string,
    .plugins.directory string, .plugins.items array, .pluginDifferences array, .stores array, .stores[].leaderId number, .stores[].memberId
    number, .stores[].revision number, .stores[].raftTerm number, .stores[].raftIndex number, .stores[].raftAppliedIndex number,
    .stores[].diskSize number, .stores[].diskSizeInUse number, .stores[].errors array, .stores[].isExternal boolean
  balsactl history configmap/settings -o json: exit 0, .since string, .now string, .retentionSeconds number, .maxBytes number, .more boolean,
    .warnings array, .changes array, .changes[].revision number, .changes[].type string, .changes[].time string, .changes[].isTimeExact
    boolean, .changes[].manager string, .changes[].user string, .changes[].diff array, .changes[].diff[].path string,
    .changes[].diff[].after.a string, .changes[].isStatusOnly boolean, .changes[].diff[].after.tier string
  balsactl secrets-encrypt status -o json: exit 0, .state string, .servers array, .servers[].name string, .servers[].activeKey string,
    .servers[].hasProviderConfig boolean, .servers[].error string, .secrets array, .secrets[].key string, .secrets[].count number
  balsactl plugin list -o json: exit 0, .plugins array, .differences array, .silentServers array
  balsactl trace deployment/web -o json: exit 0, .object string, .namespace string, .pod string, .isFinished boolean, .totalMs number,
    .slowest number, .steps array, .steps[].step string, .steps[].by string, .steps[].detail string, .steps[].state string, .steps[].time
    string, .steps[].precision string, .steps[].tookMs number, .notes array, .notes[] string
  balsactl why deployment/web -o json: exit 0, .object.apiVersion string, .object.kind string, .object.namespace string, .object.name string,
    .verdict string, .state string, .causes array, .notChecked array
  balsactl image list: exit 0, columns IMAGE | NODE | ID | SIZE | IMPORTED
  balsactl image list -o json: exit 0, . array, [].node string, [].name string, [].id string, [].size number, [].imported boolean
  balsactl volume list: exit 0, columns NAME | STATUS | CLAIM | RECLAIM | NODE | PATH
  balsactl volume list -o json: exit 0, . array, [].volume string, [].node string, [].path string, [].status string, [].claim string, [].reclaimPolicy string
  balsactl why pod/waiting -o json; test $? = 1: exit 0, .object.apiVersion string, .object.kind string, .object.namespace string,
    .object.name string, .verdict string, .state string, .causes array, .causes[].id string, .causes[].severity string, .causes[].summary
    string, .causes[].evidence array, .causes[].evidence[] string, .causes[].next string, .causes[].command string, .causes[].objects array,
    .causes[].objects[].apiVersion string, .causes[].objects[].kind string, .causes[].objects[].namespace string, .causes[].objects[].name
    string, .causes[].path array, .causes[].path[].apiVersion string, .causes[].path[].kind string, .causes[].path[].namespace string,
    .causes[].path[].name string, .notChecked array
flags:
  balsactl snapshot save: --without-keys, --s3, -o=json, --output=json
  balsactl snapshot status: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, -o=json, --output=json
  balsactl snapshot restore: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, --data-dir=*, --node-name=*,
    --node-ip=*, --role=*, --member=*, --cluster-token=*, --replace, -o=json, --output=json
  balsactl snapshot list: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, -o=json, --output=json
  balsactl doctor: --role=*, --data-dir=*, --run-dir=*, --cni-bin-dir=*, --pod-cidr=*, --service-cidr=*, -o=json, --output=json
  balsactl install: --config=*, --data-dir=*, --run-dir=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*,
    --node-external-ip=*, --node-label=*, --node-taint=*, --log-level=*, --join=*, --token=*, --api-address=*, --manifests-dir=*,
    --tls-san=*, --tls-min-version=*, --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*, --etcd-keyfile=*,
    --bind-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*, --join-port=*,
    --api-relay-port=*, --proxy-health-port=*, --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*,
    --ingress-trusted-proxies=*, --ingress-proxy-protocol=*, --ingress-access-log=*, --ingress-nginx-class=*, --ingress-exclusive-hosts=*,
    --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --cluster-domain=*, --cluster-dns=*, --resolv-conf=*,
    --network-encryption=*, --proxy-mode=*, --load-balancer-pool=*, --cni-bin-dir=*, --external-cni-conf-dir=*, --external-cni-bin-dir=*,
    --max-pods=*, --offline-start=*, --pod-manifest-path=*, --images-dir=*, --pod-logs-dir=*, --allowed-unsafe-sysctls=*,
    --container-runtime-endpoint=*, --cgroup-driver=*, --shutdown-grace-period=*, --shutdown-grace-period-critical-pods=*,
    --system-reserved=*, --kube-reserved=*, --pod-max-pids=*, --eviction-hard=*, --eviction-soft=*, --eviction-soft-grace-period=*,
    --eviction-max-pod-grace-period=*, --eviction-minimum-reclaim=*, --eviction-pressure-transition-period=*, --registry-auth-file=*,
    --image-credential-provider-config=*, --image-credential-provider-bin-dir=*, --image-gc-high-threshold=*, --image-gc-low-threshold=*,
    --minimum-image-ttl-duration=*, --container-log-max-size=*, --container-log-max-files=*, --etcd-s3-endpoint=*, --etcd-s3-bucket=*,
    --etcd-s3-folder=*, --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*,
    --etcd-s3-timeout=*, --etcd-s3-retention=*, --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*,
    --history-retention=*, --history-max-bytes=*, --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*,
    --disable-admission-plugins=*, --admission-control-config-file=*, --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*,
    --audit-log-maxbackup=*, --audit-log-maxage=*, --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*,
    --authentication-config=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*,
    --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*,
    --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*, --authorization-config=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --root=*, --no-start, -o=json, --output=json
  balsactl uninstall: --clean, --keep-volumes, --yes, -o=json, --output=json
  balsad: --config=*, --data-dir=*, --run-dir=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*, --node-external-ip=*,
    --node-label=*, --node-taint=*, --log-level=*, --join=*, --token=*, --api-address=*, --manifests-dir=*, --tls-san=*,
    --tls-min-version=*, --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*, --etcd-keyfile=*,
    --bind-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*, --join-port=*,
    --api-relay-port=*, --proxy-health-port=*, --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*,
    --ingress-trusted-proxies=*, --ingress-proxy-protocol=*, --ingress-access-log=*, --ingress-nginx-class=*, --ingress-exclusive-hosts=*,
    --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --cluster-domain=*, --cluster-dns=*, --resolv-conf=*,
    --network-encryption=*, --proxy-mode=*, --load-balancer-pool=*, --cni-bin-dir=*, --external-cni-conf-dir=*, --external-cni-bin-dir=*,
    --max-pods=*, --offline-start=*, --pod-manifest-path=*, --images-dir=*, --pod-logs-dir=*, --allowed-unsafe-sysctls=*,
    --container-runtime-endpoint=*, --cgroup-driver=*, --shutdown-grace-period=*, --shutdown-grace-period-critical-pods=*,
    --system-reserved=*, --kube-reserved=*, --pod-max-pids=*, --eviction-hard=*, --eviction-soft=*, --eviction-soft-grace-period=*,
    --eviction-max-pod-grace-period=*, --eviction-minimum-reclaim=*, --eviction-pressure-transition-period=*, --registry-auth-file=*,
    --image-credential-provider-config=*, --image-credential-provider-bin-dir=*, --image-gc-high-threshold=*, --image-gc-low-threshold=*,
    --minimum-image-ttl-duration=*, --container-log-max-size=*, --container-log-max-files=*, --etcd-s3-endpoint=*, --etcd-s3-bucket=*,
    --etcd-s3-folder=*, --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*,
    --etcd-s3-timeout=*, --etcd-s3-retention=*, --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*,
    --history-retention=*, --history-max-bytes=*, --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*,
    --disable-admission-plugins=*, --admission-control-config-file=*, --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*,
    --audit-log-maxbackup=*, --audit-log-maxage=*, --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*,
    --authentication-config=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*,
    --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*,
    --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*, --authorization-config=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --clean, --keep-volumes, --yes, --cluster-reset, --move-to-etcd=*, -V, --version
  balsactl volume: ""
  balsactl volume list: -o=json, --output=json
  balsactl volume remove: --node=*, --timeout=*, -o=json, --output=json
  balsactl image: ""
  balsactl image import: --node=*, -o=json, --output=json, --name=*
  balsactl image list: --node=*, -o=json, --output=json
  balsactl image remove: --node=*, -o=json, --output=json
  balsactl secrets-encrypt: ""
  balsactl secrets-encrypt status: -o=json, --output=json
  balsactl secrets-encrypt rotate: -o=json, --output=json
  balsactl plugin: ""
  balsactl plugin list: -o=json, --output=json
  balsactl why: -n=*, --namespace=*, --from=*, --passive, -o=json, --output=json
  balsactl history: -n=*, --namespace=*, --at=*, --limit=*, --no-status, --show-secrets, --full, -o=json, --output=json
  balsactl trace: -n=*, --namespace=*, -o=json, --output=json
  balsactl console: --port=*, -n=*, --namespace=*, --no-open
  balsactl dev: ""
  balsactl dev up: --name=*, -o=json, --output=json, --nodes=*, --real
  balsactl dev down: --name=*, -o=json, --output=json
  balsactl dev list: -o=json, --output=json
