# Written by: npm run rig -- released-commands 0.2.0
results:
  balsactl apply -f app.yaml: exit 0, prints persistentvolumeclaim/data created; deployment.apps/web created
  balsactl apply -n kube-public -f two-namespaces.yaml: exit 0, prints configmap/app created; configmap/dashboard created
  balsactl apply -f - -o json <settings.yaml: exit 0, .object string, .outcome string, .error string
  balsactl apply --dry-run -f settings.yaml: exit 0, prints configmap/settings unchanged (dry run)
  KUBECONFIG=missing BALSA_DATA_DIR=../data balsactl get configmap settings -o name: exit 0, prints configmap/settings
  balsactl label configmap/settings tier=web -o json: exit 0, .object string, .outcome string
  balsactl history configmap/settings -o json: exit 0, .since string, .now string, .retentionSeconds number, .maxBytes number, .more boolean,
    .warnings array, .changes array, .changes[].revision number, .changes[].type string, .changes[].time string, .changes[].isTimeExact
    boolean, .changes[].manager string, .changes[].user string, .changes[].diff array, .changes[].diff[].path string,
    .changes[].diff[].after.a string, .changes[].isStatusOnly boolean, .changes[].diff[].after.tier string
  balsactl undo configmap/settings -y -o json: exit 0, .object string, .revision number, .undoes.revision number, .undoes.type string,
    .undoes.time string, .undoes.isTimeExact boolean, .undoes.manager string, .undoes.user string, .changes array, .changes[].object string,
    .changes[].action string, .changes[].diff array, .changes[].diff[].path string, .changes[].diff[].before.tier string, .notes array,
    .results array, .results[].object string, .results[].outcome string, .results[].notes array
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
  balsactl config list: exit 0, columns OPTION | SOURCE | VALUE
  balsactl config list -o json: exit 0, .server string, .options array, .options[].name string, .options[].scope string, .options[].value
    string, .options[].source string
  balsactl config get cluster-domain: exit 0, prints cluster.local
  balsactl secrets-encrypt status -o json: exit 0, .state string, .servers array, .servers[].name string, .servers[].activeKey string,
    .servers[].hasProviderConfig boolean, .servers[].error string, .secrets array, .secrets[].key string, .secrets[].count number
  balsactl plugin list -o json: exit 0, .plugins array, .differences array, .silentServers array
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
  balsactl trace deployment/web -o json: exit 0, .object string, .namespace string, .pod string, .isFinished boolean, .totalMs number,
    .slowest number, .steps array, .steps[].step string, .steps[].by string, .steps[].detail string, .steps[].state string, .steps[].time
    string, .steps[].precision string, .steps[].tookMs number, .notes array, .notes[] string
  balsactl why deployment/web -o json: exit 0, .object.apiVersion string, .object.kind string, .object.namespace string, .object.name string,
    .verdict string, .state string, .causes array, .checked array, .checked[] string, .notChecked array
  balsactl image list: exit 0, columns IMAGE | NODE | ID | SIZE | IMPORTED
  balsactl image list -o json: exit 0, . array, [].node string, [].name string, [].id string, [].size number, [].imported boolean
  balsactl volume list: exit 0, columns NAME | STATUS | CLAIM | RECLAIM | NODE | PATH
  balsactl volume list -o json: exit 0, . array, [].volume string, [].node string, [].path string, [].status string, [].claim string, [].reclaimPolicy string
  balsactl top nodes: exit 0, columns NAME | CPU(CORES) | CPU(%) | MEMORY(BYTES) | MEMORY(%)
  balsactl top nodes -o json: exit 0, . array, [].name string, [].cpu number, [].memory number, [].cpuAllocatable number, [].memoryAllocatable number
  balsactl top pods: exit 0, columns NAME | CPU(CORES) | MEMORY(BYTES)
  balsactl top pods -o json: exit 0, . array, [].namespace string, [].name string, [].cpu number, [].memory number
  balsactl status: exit 0, columns MEMBER | ID | ROLE | BEHIND | DISK | PEER, columns NODE | STATUS | ADDRESS | AGE | VERSION | WHY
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
  balsactl node drain $NODE --seconds 120 -o json: exit 0, .node string, .left array
  balsactl run waiting --image balsa.local/demo:v1 -o json: exit 0, .object string, .outcome string
  balsactl scale deployment/web --replicas 0 -o json: exit 0, .object string, .replicas number
  balsactl rollout restart deployment/web -o json: exit 0, .object string, .outcome string
  balsactl why pod/waiting -o json; test $? = 1: exit 0, .object.apiVersion string, .object.kind string, .object.namespace string,
    .object.name string, .verdict string, .state string, .causes array, .causes[].id string, .causes[].severity string, .causes[].summary
    string, .causes[].evidence array, .causes[].evidence[] string, .causes[].next string, .causes[].command string, .causes[].objects array,
    .causes[].objects[].apiVersion string, .causes[].objects[].kind string, .causes[].objects[].namespace string, .causes[].objects[].name
    string, .causes[].path array, .causes[].path[].apiVersion string, .causes[].path[].kind string, .causes[].path[].namespace string,
    .causes[].path[].name string, .checked array, .notChecked array
  balsactl delete pod waiting: exit 0, prints pod/waiting deleted
  balsactl node uncordon $NODE -o json: exit 0, .node string, .unschedulable boolean, .changed boolean
  balsactl compact -o json: exit 0, .revision number
  balsactl config set history-retention=12h -o json: exit 0, .changed array, .changed[] string, .warnings array
flags:
  balsactl: -V, --version, --kubeconfig=*, --server=*
  balsactl status: -o=json, --output=json
  balsactl get: -n=*, --namespace=*, -A, --all-namespaces, -l=*, --selector=*, --field-selector=*, -o=*, --output=*, --no-headers,
    --show-labels, -L=*, --label-columns=*, --show-managed-fields, -w, --watch
  balsactl apply: -f=*, --filename=*, -n=*, --namespace=*, --dry-run, --force, -o=json, --output=json
  balsactl delete: -n=*, --namespace=*, -l=*, --selector=*, --grace-period=*, -o=json, --output=json
  balsactl logs: -n=*, --namespace=*, -l=*, --selector=*, -c=*, --container=*, -f, --follow, -p, --previous, --timestamps, --tail=*,
    --since=*, -o=json, --output=json
  balsactl exec: -n=*, --namespace=*, -c=*, --container=*, -i, --stdin, -t, --tty
  balsactl attach: -n=*, --namespace=*, -c=*, --container=*, -i, --stdin, -t, --tty
  balsactl port-forward: -n=*, --namespace=*, --address=*, -o=json, --output=json
  balsactl token: ""
  balsactl token create: --role=*, --ttl=*, --description=*, -o=json, --output=json
  balsactl token list: -o=json, --output=json
  balsactl token delete: -o=json, --output=json
  balsactl member: ""
  balsactl member list: -o=json, --output=json
  balsactl member remove: -o=json, --output=json
  balsactl member promote: -o=json, --output=json
  balsactl member demote: -o=json, --output=json
  balsactl leader: ""
  balsactl leader transfer: -o=json, --output=json
  balsactl snapshot: ""
  balsactl snapshot save: --without-keys, --s3, -o=json, --output=json
  balsactl snapshot status: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, -o=json, --output=json
  balsactl snapshot restore: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, --data-dir=*, --node-name=*,
    --node-ip=*, --role=*, --member=*, --cluster-token=*, --replace, -o=json, --output=json
  balsactl snapshot schedule: --every=*, --keep=*, --directory=*, --off, -o=json, --output=json
  balsactl snapshot list: --s3, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*, --etcd-s3-region=*,
    --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*, -o=json, --output=json
  balsactl node: ""
  balsactl node cordon: -o=json, --output=json
  balsactl node uncordon: -o=json, --output=json
  balsactl node drain: --seconds=*, -o=json, --output=json
  balsactl node remove: --drain-seconds=*, -o=json, --output=json
  balsactl volume: ""
  balsactl volume list: -o=json, --output=json
  balsactl volume remove: --node=*, --timeout=*, -o=json, --output=json
  balsactl image: ""
  balsactl image import: --node=*, -o=json, --output=json, --name=*
  balsactl image list: --node=*, -o=json, --output=json
  balsactl image remove: --node=*, -o=json, --output=json
  balsactl ca: ""
  balsactl ca rotate: --force, -o=json, --output=json
  balsactl secrets-encrypt: ""
  balsactl secrets-encrypt status: -o=json, --output=json
  balsactl secrets-encrypt rotate: -o=json, --output=json
  balsactl config: ""
  balsactl config list: -o=json, --output=json
  balsactl config get: -o=json, --output=json
  balsactl config set: -o=json, --output=json
  balsactl config unset: -o=json, --output=json
  balsactl plugin: ""
  balsactl plugin list: -o=json, --output=json
  balsactl plugin remove: -o=json, --output=json
  balsactl doctor: --role=*, --data-dir=*, --run-dir=*, --cni-bin-dir=*, --snapshotter=*, --pod-cidr=*, --service-cidr=*, -o=json, --output=json
  balsactl describe: -n=*, --namespace=*, -A, --all-namespaces, -l=*, --selector=*, -o=json, --output=json
  balsactl why: -n=*, --namespace=*, --from=*, --passive, -o=json, --output=json
  balsactl events: -n=*, --namespace=*, -A, --all-namespaces, --for=*, --types=*, -w, --watch, -o=json, --output=json
  balsactl history: -n=*, --namespace=*, --at=*, --limit=*, --no-status, --show-secrets, --full, -o=json, --output=json
  balsactl undo: -n=*, --namespace=*, --to=*, --dry-run, -y, --yes, -o=json, --output=json
  balsactl trace: -n=*, --namespace=*, -o=json, --output=json
  balsactl scale: --replicas=*, -n=*, --namespace=*, -o=json, --output=json
  balsactl rollout: ""
  balsactl rollout status: -n=*, --namespace=*, -o=json, --output=json, --no-watch
  balsactl rollout history: -n=*, --namespace=*, -o=json, --output=json
  balsactl rollout undo: -n=*, --namespace=*, -o=json, --output=json, --to-revision=*
  balsactl rollout restart: -n=*, --namespace=*, -o=json, --output=json
  balsactl rollout pause: -n=*, --namespace=*, -o=json, --output=json
  balsactl rollout resume: -n=*, --namespace=*, -o=json, --output=json
  balsactl top: ""
  balsactl top nodes: -o=json, --output=json
  balsactl top node: -o=json, --output=json
  balsactl top pods: -n=*, --namespace=*, -A, --all-namespaces, -o=json, --output=json
  balsactl top pod: -n=*, --namespace=*, -A, --all-namespaces, -o=json, --output=json
  balsactl console: --port=*, -n=*, --namespace=*, --no-open
  balsactl explain: --recursive, -o=json, --output=json
  balsactl edit: -n=*, --namespace=*, -o=json, --output=json
  balsactl label: -n=*, --namespace=*, --overwrite, -o=json, --output=json
  balsactl annotate: -n=*, --namespace=*, --overwrite, -o=json, --output=json
  balsactl run: --image=*, -n=*, --namespace=*, --env=*, --restart=*, -i, --stdin, -t, --tty, --rm, -o=json, --output=json
  balsactl cert: ""
  balsactl cert list: -o=json, --output=json
  balsactl compact: --revision=*, -o=json, --output=json
  balsactl daemon: ""
  balsactl daemon logs: -f, --follow, --tail=*, -o=json, --output=json
  balsactl dev: ""
  balsactl dev up: --name=*, -o=json, --output=json, --nodes=*, --real, --disable=*
  balsactl dev down: --name=*, -o=json, --output=json
  balsactl dev list: -o=json, --output=json
  balsactl dev envtest: --dir=*, -o=json, --output=json
  balsactl install: --config=*, --data-dir=*, --run-dir=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*,
    --node-external-ip=*, --node-label=*, --node-taint=*, --cloud-provider=*, --provider-id=*, --remote-upgrade=*, --log-level=*, --join=*,
    --token=*, --token-file=*, --server-token-file=*, --api-address=*, --manifests-dir=*, --tls-san=*, --tls-min-version=*,
    --certificate-lifetime=*, --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*, --etcd-keyfile=*, --bind-address=*, --api-port=*,
    --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*, --join-port=*, --api-relay-port=*,
    --proxy-health-port=*, --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*, --ingress-trusted-proxies=*,
    --ingress-proxy-protocol=*, --ingress-access-log=*, --ingress-nginx-class=*, --ingress-exclusive-hosts=*, --acme-email=*,
    --acme-server=*, --acme-ca-file=*, --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --cluster-domain=*,
    --cluster-dns=*, --resolv-conf=*, --network-encryption=*, --pod-routing=*, --proxy-mode=*, --load-balancer-pool=*, --cni-bin-dir=*,
    --external-cni-conf-dir=*, --external-cni-bin-dir=*, --max-pods=*, --offline-start=*, --pod-manifest-path=*, --images-dir=*,
    --pod-logs-dir=*, --allowed-unsafe-sysctls=*, --container-runtime-endpoint=*, --snapshotter=*, --default-runtime=*, --cgroup-driver=*,
    --shutdown-grace-period=*, --shutdown-grace-period-critical-pods=*, --system-reserved=*, --kube-reserved=*, --pod-max-pids=*,
    --eviction-hard=*, --eviction-soft=*, --eviction-soft-grace-period=*, --eviction-max-pod-grace-period=*, --eviction-minimum-reclaim=*,
    --eviction-pressure-transition-period=*, --registry-auth-file=*, --image-credential-provider-config=*,
    --image-credential-provider-bin-dir=*, --image-gc-high-threshold=*, --image-gc-low-threshold=*, --minimum-image-ttl-duration=*,
    --container-log-max-size=*, --container-log-max-files=*, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*,
    --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*,
    --etcd-s3-retention=*, --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*, --history-retention=*,
    --history-max-bytes=*, --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*, --disable-admission-plugins=*,
    --admission-control-config-file=*, --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*, --audit-log-maxbackup=*,
    --audit-log-maxage=*, --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*, --service-account-issuer=*,
    --authentication-config=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*,
    --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*,
    --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*, --authorization-config=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --root=*, --no-start, -o=json, --output=json
  balsactl uninstall: --clean, --keep-volumes, --yes, -o=json, --output=json
  balsactl upgrade: --sha256=*, --public-key=*, --skip=*, --snapshot-dir=*, --no-snapshot, --timeout=*, -o=json, --output=json
  balsactl kubeconfig: --to=*, -o=json, --output=json
  balsactl completion: ""
  balsad: --config=*, --data-dir=*, --run-dir=*, --role=*, --node-name=*, --node-ip=*, --node-ipv6=*, --disable=*, --node-external-ip=*,
    --node-label=*, --node-taint=*, --cloud-provider=*, --provider-id=*, --remote-upgrade=*, --log-level=*, --join=*, --token=*,
    --token-file=*, --server-token-file=*, --api-address=*, --manifests-dir=*, --tls-san=*, --tls-min-version=*, --certificate-lifetime=*,
    --store-endpoints=*, --etcd-cafile=*, --etcd-certfile=*, --etcd-keyfile=*, --bind-address=*, --api-port=*, --kubelet-port=*,
    --store-client-port=*, --store-peer-port=*, --control-port=*, --join-port=*, --api-relay-port=*, --proxy-health-port=*,
    --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*, --ingress-trusted-proxies=*, --ingress-proxy-protocol=*,
    --ingress-access-log=*, --ingress-nginx-class=*, --ingress-exclusive-hosts=*, --acme-email=*, --acme-server=*, --acme-ca-file=*,
    --pod-cidr=*, --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --cluster-domain=*, --cluster-dns=*, --resolv-conf=*,
    --network-encryption=*, --pod-routing=*, --proxy-mode=*, --load-balancer-pool=*, --cni-bin-dir=*, --external-cni-conf-dir=*,
    --external-cni-bin-dir=*, --max-pods=*, --offline-start=*, --pod-manifest-path=*, --images-dir=*, --pod-logs-dir=*,
    --allowed-unsafe-sysctls=*, --container-runtime-endpoint=*, --snapshotter=*, --default-runtime=*, --cgroup-driver=*,
    --shutdown-grace-period=*, --shutdown-grace-period-critical-pods=*, --system-reserved=*, --kube-reserved=*, --pod-max-pids=*,
    --eviction-hard=*, --eviction-soft=*, --eviction-soft-grace-period=*, --eviction-max-pod-grace-period=*, --eviction-minimum-reclaim=*,
    --eviction-pressure-transition-period=*, --registry-auth-file=*, --image-credential-provider-config=*,
    --image-credential-provider-bin-dir=*, --image-gc-high-threshold=*, --image-gc-low-threshold=*, --minimum-image-ttl-duration=*,
    --container-log-max-size=*, --container-log-max-files=*, --etcd-s3-endpoint=*, --etcd-s3-bucket=*, --etcd-s3-folder=*,
    --etcd-s3-region=*, --etcd-s3-credentials-file=*, --etcd-s3-endpoint-ca=*, --etcd-s3-bucket-lookup-type=*, --etcd-s3-timeout=*,
    --etcd-s3-retention=*, --max-requests-inflight=*, --max-mutating-requests-inflight=*, --max-stored-bytes=*, --history-retention=*,
    --history-max-bytes=*, --request-timeout=*, --shutdown-delay-duration=*, --enable-admission-plugins=*, --disable-admission-plugins=*,
    --admission-control-config-file=*, --audit-policy-file=*, --audit-log-path=*, --audit-log-maxsize=*, --audit-log-maxbackup=*,
    --audit-log-maxage=*, --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*, --service-account-issuer=*,
    --authentication-config=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*,
    --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*,
    --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*, --authorization-config=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --plugin-dir=*, --clean, --keep-volumes, --yes, --cluster-reset, --move-to-etcd=*, --stop-all, -V, --version
  balsad join: ""
  balsad leave: ""
