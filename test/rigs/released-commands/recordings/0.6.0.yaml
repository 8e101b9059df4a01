# What changed in this release. Written by: npm run rig -- released-commands 0.6.0
results:
  balsactl status: exit 0, columns MEMBER | ID | ROLE | BEHIND | DISK | PEER, columns NODE | COMPONENT | STATE | RESTARTS | MESSAGE, columns
    NODE | STATUS | ADDRESS | AGE | VERSION | WHY
  balsactl status -o json: exit 0, .version string, .store.leaderId number, .store.memberId number, .store.revision number, .store.raftTerm
    number, .store.raftIndex number, .store.raftAppliedIndex number, .store.diskSize number, .store.diskSizeInUse number, .store.errors
    array, .store.isExternal boolean, .members array, .members[].id number, .members[].name string, .members[].peerUrls array,
    .members[].peerUrls[] string, .members[].clientUrls array, .members[].clientUrls[] string, .members[].isLearner boolean,
    .members[].isLeader boolean, .nodes array, .nodes[].name string, .nodes[].ready boolean, .nodes[].reason string, .nodes[].internalIp
    string, .nodes[].version string, .nodes[].unschedulable boolean, .nodes[].createdUnixSeconds number, .nodes[].problems array,
    .nodes[].componentReport.total number, .nodes[].componentReport.components array, .nodes[].componentReport.components[].name string,
    .nodes[].componentReport.components[].state string, .nodes[].componentReport.components[].restarts number,
    .nodes[].componentReport.components[].message string, .nodes[].componentReport.components[].kind string,
    .nodes[].componentReport.components[].cause string, .nodes[].podsReady number, .unhealthyPods array, .podsTotal number, .podsReady
    number, .unhealthyPodsLeftOut number, .failingChecks array, .apiError string, .components array, .components[].server string,
    .components[].name string, .components[].state string, .components[].restarts number, .components[].message string, .components[].kind
    string, .components[].cause string, .components[].isOfLeader boolean, .plugins.directory string, .plugins.items array,
    .unhealthyWorkloads array, .unhealthyWorkloadsLeftOut number, .podsReplaced number, .failingWorkloads array, .podsCompleted number,
    .silences array, .problems array, .problems[].id string, .problems[].kind string, .problems[].object.kind string,
    .problems[].object.name string, .problems[].level string, .problems[].summary string, .problems[].cause string, .problems[].node string,
    .problems[].mayFollowLostNode boolean, .problems[].rule string, .problems[].next string, .problems[].isWarning boolean,
    .problems[].isLostNode boolean, .problems[].command array, .problems[].command[] string, .silenced array, .causes array, .notExplained
    array, .failover array, .componentsTotal number, .nodesNotReporting array, .pluginDifferences array, .missingVolumes array,
    .volumeDecisions array, .replicatedVolumes array, .stores array, .stores[].leaderId number, .stores[].memberId number,
    .stores[].revision number, .stores[].raftTerm number, .stores[].raftIndex number, .stores[].raftAppliedIndex number, .stores[].diskSize
    number, .stores[].diskSizeInUse number, .stores[].errors array, .stores[].isExternal boolean
  balsactl silence node/$NODE --for 2h --level down -o json: exit 0, .id string, .level string, .until string
  balsactl silence node/$NODE --end -o json: exit 0, .id string
  balsactl node drain $NODE --dry-run -o json: exit 0, .node string, .pods array, .pods[].pod string, .pods[].returns string, .pods[].reason
    string, .pods[].message string, .pods[].readyElsewhere number, .warnings array, .warnings[].reason string, .warnings[].message string,
    .notChecked array, .obstacles array
flags:
  balsactl silence: --for=*, --level=will-break, --level=down, --end, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl node remove: --timeout=*, --drain-seconds=*, --leave-volumes, --force, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl install: --config=*, --data-dir=*, --run-dir=*, --k3s-config=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*,
    --k3s-names=*, --node-external-ip=*, --node-label=*, --node-taint=*, --cloud-provider=*, --provider-id=*, --remote-upgrade=*,
    --log-level=*, --join=*, --token=*, --token-file=*, --server-token-file=*, --api-address=*, --manifests-dir=*, --tls-san=*, --profile=*,
    --strict-namespaces=*, --tls-min-version=*, --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*,
    --etcd-keyfile=*, --bind-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*,
    --join-port=*, --api-relay-port=*, --proxy-health-port=*, --nodeport-addresses=*, --load-balancer-extra-ip=*, --ingress-bind-address=*,
    --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*, --ingress-controller=*, --ingress-trusted-proxies=*,
    --ingress-proxy-protocol=*, --ingress-access-log=*, --ingress-nginx-class=*, --ingress-traefik-class=*, --ingress-default-certificate=*,
    --ingress-redirect-https=*, --ingress-exclusive-hosts=*, --ingress-nodes=*, --max-routes-per-namespace=*, --acme-email=*,
    --acme-server=*, --acme-ca-file=*, --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --cluster-domain=*,
    --cluster-dns=*, --resolv-conf=*, --network-encryption=*, --pod-routing=*, --proxy-mode=*, --load-balancer-pool=*, --cni-bin-dir=*,
    --external-cni-conf-dir=*, --external-cni-bin-dir=*, --max-pods=*, --offline-start=*, --node-status-update-frequency=*,
    --pod-manifest-path=*, --images-dir=*, --pod-logs-dir=*, --allowed-unsafe-sysctls=*, --docker, --docker=*,
    --container-runtime-endpoint=*, --snapshotter=*, --default-runtime=*, --shared-shims=*, --selinux, --selinux=*, --cgroup-driver=*,
    --shutdown-grace-period=*, --shutdown-grace-period-critical-pods=*, --system-reserved=*, --kube-reserved=*, --pod-max-pids=*,
    --swap-behavior=*, --eviction-hard=*, --eviction-soft=*, --eviction-soft-grace-period=*, --eviction-max-pod-grace-period=*,
    --eviction-minimum-reclaim=*, --eviction-pressure-transition-period=*, --eviction-backup-allowance=*, --copy-images=*,
    --registry-auth-file=*, --private-registry=*, --disable-default-registry-endpoint, --disable-default-registry-endpoint=*,
    --image-credential-provider-config=*, --image-credential-provider-bin-dir=*, --image-gc-high-threshold=*, --image-gc-low-threshold=*,
    --minimum-image-ttl-duration=*, --container-log-max-size=*, --container-log-max-files=*, --backup-config=*, --etcd-s3-endpoint=*,
    --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*,
    --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, --etcd-s3-retention=*, --notify-url=*, --notify-format=*, --cluster-name=*,
    --heartbeat-url=*, --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*, --history-retention=*,
    --history-max-bytes=*, --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*, --disable-admission-plugins=*,
    --default-not-ready-toleration-seconds=*, --default-unreachable-toleration-seconds=*, --admission-control-config-file=*,
    --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*, --audit-log-maxbackup=*, --audit-log-maxage=*,
    --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*, --service-account-issuer=*, --authentication-config=*,
    --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*, --oidc-groups-claim=*,
    --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*, --authentication-token-webhook-config-file=*,
    --authorization-mode=*, --authorization-webhook-config-file=*, --authorization-config=*, --fast-failover=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --help-all, --root=*, --no-start, --force, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl upgrade: --sha256=*, --public-key=*, --skip=*, --no-retry, --snapshot-dir=*, --no-snapshot, --timeout=*, -o=json, -o=yaml,
    --output=json, --output=yaml
  balsad: --config=*, --data-dir=*, --run-dir=*, --k3s-config=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*,
    --k3s-names=*, --node-external-ip=*, --node-label=*, --node-taint=*, --cloud-provider=*, --provider-id=*, --remote-upgrade=*,
    --log-level=*, --join=*, --token=*, --token-file=*, --server-token-file=*, --api-address=*, --manifests-dir=*, --tls-san=*, --profile=*,
    --strict-namespaces=*, --tls-min-version=*, --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*,
    --etcd-keyfile=*, --bind-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*,
    --join-port=*, --api-relay-port=*, --proxy-health-port=*, --nodeport-addresses=*, --load-balancer-extra-ip=*, --ingress-bind-address=*,
    --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*, --ingress-controller=*, --ingress-trusted-proxies=*,
    --ingress-proxy-protocol=*, --ingress-access-log=*, --ingress-nginx-class=*, --ingress-traefik-class=*, --ingress-default-certificate=*,
    --ingress-redirect-https=*, --ingress-exclusive-hosts=*, --ingress-nodes=*, --max-routes-per-namespace=*, --acme-email=*,
    --acme-server=*, --acme-ca-file=*, --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --cluster-domain=*,
    --cluster-dns=*, --resolv-conf=*, --network-encryption=*, --pod-routing=*, --proxy-mode=*, --load-balancer-pool=*, --cni-bin-dir=*,
    --external-cni-conf-dir=*, --external-cni-bin-dir=*, --max-pods=*, --offline-start=*, --node-status-update-frequency=*,
    --pod-manifest-path=*, --images-dir=*, --pod-logs-dir=*, --allowed-unsafe-sysctls=*, --docker, --docker=*,
    --container-runtime-endpoint=*, --snapshotter=*, --default-runtime=*, --shared-shims=*, --selinux, --selinux=*, --cgroup-driver=*,
    --shutdown-grace-period=*, --shutdown-grace-period-critical-pods=*, --system-reserved=*, --kube-reserved=*, --pod-max-pids=*,
    --swap-behavior=*, --eviction-hard=*, --eviction-soft=*, --eviction-soft-grace-period=*, --eviction-max-pod-grace-period=*,
    --eviction-minimum-reclaim=*, --eviction-pressure-transition-period=*, --eviction-backup-allowance=*, --copy-images=*,
    --registry-auth-file=*, --private-registry=*, --disable-default-registry-endpoint, --disable-default-registry-endpoint=*,
    --image-credential-provider-config=*, --image-credential-provider-bin-dir=*, --image-gc-high-threshold=*, --image-gc-low-threshold=*,
    --minimum-image-ttl-duration=*, --container-log-max-size=*, --container-log-max-files=*, --backup-config=*, --etcd-s3-endpoint=*,
    --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*,
    --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, --etcd-s3-retention=*, --notify-url=*, --notify-format=*, --cluster-name=*,
    --heartbeat-url=*, --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*, --history-retention=*,
    --history-max-bytes=*, --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*, --disable-admission-plugins=*,
    --default-not-ready-toleration-seconds=*, --default-unreachable-toleration-seconds=*, --admission-control-config-file=*,
    --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*, --audit-log-maxbackup=*, --audit-log-maxage=*,
    --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*, --service-account-issuer=*, --authentication-config=*,
    --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*, --oidc-groups-claim=*,
    --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*, --authentication-token-webhook-config-file=*,
    --authorization-mode=*, --authorization-webhook-config-file=*, --authorization-config=*, --fast-failover=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --help-all, --clean, --keep-volumes, --yes, --cluster-reset, --move-to-etcd=*, --stop-all, -V, --version
  balsad leave: --force
