# Written by: npm run rig -- released-commands
results:
  balsactl apply -f app.yaml: exit 0, prints persistentvolumeclaim/data created; deployment.apps/web created
  balsactl apply -n kube-public -f two-namespaces.yaml: exit 0, prints configmap/app created; configmap/dashboard created
  balsactl apply -f - -o json <settings.yaml: exit 0, .object string, .outcome string, .error string
  balsactl apply --dry-run -f settings.yaml: exit 0, prints configmap/settings unchanged (dry run) in namespace default
  KUBECONFIG=missing BALSA_DATA_DIR=../data balsactl get configmap settings -o name: exit 0, prints configmap/settings
  balsactl label configmap/settings tier=web -o json: exit 0, .object string, .outcome string
  balsactl delete configmap settings -o json: exit 0, .object string, .outcome string
  balsactl delete configmap settings: exit 3
  balsactl get pod nobody: exit 3
  balsactl get pods --no-such-flag: exit 2
  balsactl get pods --server 127.0.0.1:1: exit 5
  balsactl get jobs: exit 0, prints nothing
  balsactl explain pod.spec -o json: exit 0, .group string, .version string, .kind string, .path array, .path[] string, .type string,
    .description string, .fields array, .fields[].name string, .fields[].type string, .fields[].required boolean, .fields[].description
    string
  balsactl token create --role agent --ttl 1h --description ci -o json: exit 0, .token string, .address string, .role string
  balsactl token list: exit 0, columns ID | ROLE | EXPIRES | DESCRIPTION
  balsactl token list -o json: exit 0, . array, [].id string, [].role string, [].expiresUnixSeconds number, [].description string
  balsactl member list: exit 0, columns NAME | ID | ROLE | PEER | CLIENT
  balsactl member list -o json: exit 0, . array, [].id number, [].name string, [].peerUrls array, [].peerUrls[] string, [].clientUrls array,
    [].clientUrls[] string, [].isLearner boolean, [].isLeader boolean
  balsactl cert list: exit 0, columns NAME | KIND | SUBJECT | ISSUER | ENDS IN
  balsactl cert list -o json: exit 0, . array, [].name string, [].subject string, [].issuer string, [].expiresUnixSeconds number, [].isAuthority boolean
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
  balsactl snapshot restore saved.snapshot --data-dir restored --node-name $NODE --node-ip 10.77.0.2 -o json: exit 0, .dataDir string, .revision number
  balsactl snapshot schedule --every 6h --keep 3 -o json: exit 0, .everySeconds number, .keep number, .directory string
  balsactl rollout status deployment/web -o json: exit 0, .message string, .done boolean, .failed boolean
  balsactl rollout history deployment/web: exit 0, columns REVISION | CHANGE-CAUSE
  balsactl rollout history deployment/web -o json: exit 0, . array, [].number number, [].changeCause string, [].template object
  balsactl get pods -A -o wide: exit 0, columns NAMESPACE | NAME | READY | STATUS | RESTARTS | AGE | IP | NODE | NOMINATED NODE | READINESS GATES
  balsactl get nodes: exit 0, columns NAME | STATUS | ROLES | AGE | VERSION
  balsactl get deployments -o json: exit 0, .apiVersion string, .items array, .items[].apiVersion string, .items[].kind string,
    .items[].metadata object, .items[].spec object, .items[].status object, .kind string, .metadata object
  balsactl describe deployment/web -o json: exit 0, . array, [].object.kind string, [].object.apiVersion string, [].object.metadata object,
    [].object.spec object, [].object.status object, [].events array, [].events[] object
  balsactl events: exit 0, columns LAST SEEN | TYPE | REASON | OBJECT | MESSAGE
  balsactl logs deployment/web --timestamps -o json: exit 0, .pod string, .container string, .time string, .line string
  balsactl logs -l app=web --tail 1 >log && grep -c started log: exit 0, prints 1
  balsactl exec $(balsactl get pods -o name | cut -d/ -f2) -- sh -c 'echo out; exit 7': exit 7, prints out
  balsactl top nodes: exit 0, columns NAME | CPU(CORES) | CPU(%) | MEMORY(BYTES) | MEMORY(%)
  balsactl top nodes -o json: exit 0, . array, [].name string, [].cpu number, [].memory number, [].cpuAllocatable number, [].memoryAllocatable number
  balsactl top pods: exit 0, columns NAME | CPU(CORES) | MEMORY(BYTES)
  balsactl top pods -o json: exit 0, . array, [].namespace string, [].name string, [].cpu number, [].memory number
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
  balsactl node drain $NODE --seconds 120 -o json: exit 0, .node string, .left array
  balsactl run waiting --image balsa.local/demo:v1 -o json: exit 0, .object string, .outcome string
  balsactl scale deployment/web --replicas 0 -o json: exit 0, .object string, .replicas number
  balsactl rollout restart deployment/web -o json: exit 0, .object string, .outcome string
  balsactl delete pod waiting: exit 0, prints pod/waiting deleted
  balsactl node uncordon $NODE -o json: exit 0, .node string, .unschedulable boolean, .changed boolean
  balsactl compact -o json: exit 0, .revision number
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
    .verdict string, .state string, .causes array, .checked array, .checked[] string, .notChecked array
  balsactl image list: exit 0, columns IMAGE | NODE | ID | SIZE | IMPORTED
  balsactl image list -o json: exit 0, . array, [].node string, [].name string, [].id string, [].size number, [].imported boolean
  balsactl volume list: exit 0, columns NAME | STATUS | CLAIM | RECLAIM | NODE | PATH | SIZE | USED | INODES | OPERATION
  balsactl volume list -o json: exit 0, . array, [].volume string, [].node string, [].path string, [].status string, [].claim string,
    [].reclaimPolicy string, [].size string, [].usedBytes number, [].inodesUsed number, [].availableBytes number, [].measuredAt string
  balsactl why pod/waiting -o json; test $? = 1: exit 0, .object.apiVersion string, .object.kind string, .object.namespace string,
    .object.name string, .verdict string, .state string, .causes array, .causes[].id string, .causes[].severity string, .causes[].summary
    string, .causes[].evidence array, .causes[].evidence[] string, .causes[].next string, .causes[].command string, .causes[].objects array,
    .causes[].objects[].apiVersion string, .causes[].objects[].kind string, .causes[].objects[].namespace string, .causes[].objects[].name
    string, .causes[].path array, .causes[].path[].apiVersion string, .causes[].path[].kind string, .causes[].path[].namespace string,
    .causes[].path[].name string, .checked array, .notChecked array
  balsactl undo configmap/settings -y -o json: exit 0, .object string, .namespace string, .revision number, .undoes.revision number,
    .undoes.type string, .undoes.time string, .undoes.isTimeExact boolean, .undoes.manager string, .undoes.user string, .changes array,
    .changes[].object string, .changes[].action string, .changes[].diff array, .changes[].diff[].path string, .changes[].diff[].before.tier
    string, .notes array, .results array, .results[].object string, .results[].outcome string, .results[].notes array
  balsactl config list: exit 0, columns OPTION | SOURCE | VALUE
  balsactl config list -o json: exit 0, .server string, .options array, .options[].name string, .options[].scope string, .options[].value
    string, .options[].source string
  balsactl config get cluster-domain: exit 0, prints cluster.local
  balsactl config set history-retention=12h -o json: exit 0, .changed array, .changed[] string, .warnings array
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
  balsactl access grant ci --role view --to ci.kubeconfig -o json: exit 0, .name string, .namespace string, .role string, .expires string, .server string, .path string
  balsactl access revoke ci -o json: exit 0, .name string, .namespace string, .deleted array, .deleted[] string
  balsactl node drain $NODE --dry-run -o json: exit 0, .node string, .pods array, .pods[].pod string, .pods[].returns string, .pods[].reason
    string, .pods[].message string, .pods[].readyElsewhere number, .warnings array, .warnings[].reason string, .warnings[].message string,
    .notChecked array, .obstacles array
  balsactl silence node/$NODE --for 2h --level down -o json: exit 0, .id string, .level string, .until string
  balsactl silence node/$NODE --end -o json: exit 0, .id string
flags:
  balsactl: -V, --version, --kubeconfig=*, --context=*, --server=*
  balsactl status: -o=json, -o=yaml, --output=json, --output=yaml, --no-causes
  balsactl get: -n=*, --namespace=*, -A, --all-namespaces, -l=*, --selector=*, --field-selector=*, -o=*, --output=*, --no-headers,
    --show-labels, -L=*, --label-columns=*, --show-managed-fields, -w, --watch
  balsactl apply: -f=*, --filename=*, -n=*, --namespace=*, --dry-run, --force, -o=json, --output=json
  balsactl delete: -n=*, --namespace=*, -l=*, --selector=*, --grace-period=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl logs: -n=*, --namespace=*, -l=*, --selector=*, -c=*, --container=*, -f, --follow, -p, --previous, --timestamps, --tail=*,
    --since=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl exec: -n=*, --namespace=*, -c=*, --container=*, -i, --stdin, -t, --tty
  balsactl attach: -n=*, --namespace=*, -c=*, --container=*, -i, --stdin, -t, --tty
  balsactl port-forward: -n=*, --namespace=*, --address=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl token: ""
  balsactl token create: --role=*, --ttl=*, --description=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl token list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl token delete: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl member: ""
  balsactl member list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl member remove: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl member promote: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl member demote: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl leader: ""
  balsactl leader transfer: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl snapshot: ""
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
  balsactl node: ""
  balsactl node cordon: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl node uncordon: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl node drain: --timeout=*, --seconds=*, --dry-run, --move-volumes, --to=*, --force, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl node remove: --timeout=*, --drain-seconds=*, --leave-volumes, --force, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl ca: ""
  balsactl ca rotate: --force, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl doctor: --role=*, --data-dir=*, --run-dir=*, --cni-bin-dir=*, --snapshotter=*, --docker, --container-runtime-endpoint=*,
    --pod-cidr=*, --service-cidr=*, --k3s-config=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl describe: -n=*, --namespace=*, -A, --all-namespaces, -l=*, --selector=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl events: -n=*, --namespace=*, -A, --all-namespaces, --for=*, --types=*, -w, --watch, -o=json, --output=json
  balsactl scale: --replicas=*, -n=*, --namespace=*, -o=json, --output=json
  balsactl rollout: ""
  balsactl rollout status: -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml, --timeout=*, --no-watch
  balsactl rollout history: -n=*, --namespace=*, -o=json, --output=json
  balsactl rollout undo: -n=*, --namespace=*, -o=json, --output=json, --to-revision=*
  balsactl rollout restart: -n=*, --namespace=*, -o=json, --output=json
  balsactl rollout pause: -n=*, --namespace=*, -o=json, --output=json
  balsactl rollout resume: -n=*, --namespace=*, -o=json, --output=json
  balsactl top: ""
  balsactl top nodes: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top node: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top pods: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top pod: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl explain: --recursive, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl edit: -n=*, --namespace=*, -o=json, --output=json
  balsactl label: -n=*, --namespace=*, --overwrite, -o=json, --output=json
  balsactl annotate: -n=*, --namespace=*, --overwrite, -o=json, --output=json
  balsactl run: --image=*, -n=*, --namespace=*, --env=*, --restart=*, -i, --stdin, -t, --tty, --rm, -o=json, --output=json
  balsactl cert: ""
  balsactl cert list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl compact: --revision=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl daemon: ""
  balsactl daemon logs: --node=*, -f, --follow, --tail=*, -o=json, -o=yaml, --output=json, --output=yaml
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
  balsactl uninstall: --clean, --keep-volumes, -y, --yes, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl completion: ""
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
  balsad join: ""
  balsad leave: --force
  balsactl volume: ""
  balsactl volume list: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume remove: --node=*, --timeout=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl image: ""
  balsactl image import: --node=*, -o=json, -o=yaml, --output=json, --output=yaml, --name=*
  balsactl image list: --node=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl image remove: --node=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl secrets-encrypt: ""
  balsactl secrets-encrypt status: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl secrets-encrypt rotate: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl plugin: ""
  balsactl plugin list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl why: -n=*, --namespace=*, --from=*, --passive, -v, --verbose, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl history: -n=*, --namespace=*, --at=*, --limit=*, --no-status, --show-secrets, --full, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl trace: -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl console: --port=*, -n=*, --namespace=*, --no-open
  balsactl dev: ""
  balsactl dev up: --name=*, -o=json, -o=yaml, --output=json, --output=yaml, --nodes=*, --real, --disable=*
  balsactl dev down: --name=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl dev list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl config: ""
  balsactl config list: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl config get: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl config set: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl config unset: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl plugin remove: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl undo: -n=*, --namespace=*, --to=*, --dry-run, --no-backup, -y, --yes, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl dev envtest: --dir=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl upgrade: --sha256=*, --public-key=*, --skip=*, --no-retry, --snapshot-dir=*, --no-snapshot, --timeout=*, -o=json, -o=yaml,
    --output=json, --output=yaml
  balsactl kubeconfig: --to=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume backup: --all, -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume backups: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume restore: --backup=*, --into=*, --group, --force, --from-node=*, --to=*, -y, --yes, -n=*, --namespace=*, -o=json, -o=yaml,
    --output=json, --output=yaml
  balsactl volume move: --to=*, --force, -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume cancel: -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume accept: --node=*, --timeout=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl migrate: ""
  balsactl migrate check: --from=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl migrate export: --from=*, --skip-unreadable, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl migrate import: --old-node=*, --node=*, --volume-dir=*, --skip-refused, --timeout=*, --wait, --abort, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl migrate volumes: --old-node=*, --prepare, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl support-bundle: --force, --timeout=*, --data-dir=*, --run-dir=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsad rejoin: ""
  balsad crio-config: ""
  balsad server: ""
  balsad agent: ""
  balsactl top no: -o=json, -o=yaml, --output=json, --output=yaml
  balsactl top po: -n=*, --namespace=*, -A, --all-namespaces, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume convert: --replicas=1, --replicas=2, --size=*, --force, -y, --yes, -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume use-copy: --node=*, --copy=*, --unlisted, -y, --yes, -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl volume discard-copy: --node=*, --copy=*, -y, --yes, -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl access: ""
  balsactl access grant: -n=*, --namespace=*, --role=*, --ttl=*, --to=*, --address=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl access revoke: -n=*, --namespace=*, -o=json, -o=yaml, --output=json, --output=yaml
  balsactl silence: --for=*, --level=will-break, --level=down, --end, -o=json, -o=yaml, --output=json, --output=yaml
