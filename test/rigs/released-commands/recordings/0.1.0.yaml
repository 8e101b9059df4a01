# What changed in this release. Written by: npm run rig -- released-commands 0.1.0
results:
  balsactl apply -f app.yaml: exit 0, prints persistentvolumeclaim/data created; deployment.apps/web created
  balsactl apply -n kube-public -f two-namespaces.yaml: exit 0, prints configmap/app created; configmap/dashboard created
  balsactl apply -f - -o json <settings.yaml: exit 0, .object string, .outcome string, .error string
  balsactl apply --dry-run -f settings.yaml: exit 0, prints configmap/settings unchanged (dry run)
  KUBECONFIG=missing BALSA_DATA_DIR=../data balsactl get configmap settings -o name: exit 1, prints nothing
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
    .version string, .takenAt string, .server string, .servers array, .servers[] string, .settings.podCidr string,
    .settings.nodeCidrMaskSize number, .settings.serviceCidr string, .settings.nodePortRange.from number, .settings.nodePortRange.to number,
    .settings.clusterDomain string, .settings.clusterDns string, .encrypted boolean, .hasKeys boolean
  balsactl snapshot status saved.snapshot -o json: exit 0, .file string, .hash number, .revision number, .totalKeys number, .totalSize number,
    .version string, .takenAt string, .server string, .servers array, .servers[] string, .settings.podCidr string,
    .settings.nodeCidrMaskSize number, .settings.serviceCidr string, .settings.nodePortRange.from number, .settings.nodePortRange.to number,
    .settings.clusterDomain string, .settings.clusterDns string, .encrypted boolean, .hasKeys boolean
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
  balsactl status: exit 0, columns MEMBER | ID | ROLE | BEHIND | DISK | PEER, columns NODE | STATUS | ADDRESS | AGE | VERSION | WHY
  balsactl status -o json: exit 0, .version string, .store.leaderId number, .store.memberId number, .store.revision number, .store.raftTerm
    number, .store.raftIndex number, .store.raftAppliedIndex number, .store.diskSize number, .store.diskSizeInUse number, .store.errors
    array, .members array, .members[].id number, .members[].name string, .members[].peerUrls array, .members[].peerUrls[] string,
    .members[].clientUrls array, .members[].clientUrls[] string, .members[].isLearner boolean, .members[].isLeader boolean, .nodes array,
    .nodes[].name string, .nodes[].ready boolean, .nodes[].reason string, .nodes[].internalIp string, .nodes[].version string,
    .nodes[].unschedulable boolean, .nodes[].createdUnixSeconds number, .unhealthyPods array, .podsTotal number, .podsReady number,
    .unhealthyPodsLeftOut number, .stores array, .stores[].leaderId number, .stores[].memberId number, .stores[].revision number,
    .stores[].raftTerm number, .stores[].raftIndex number, .stores[].raftAppliedIndex number, .stores[].diskSize number,
    .stores[].diskSizeInUse number, .stores[].errors array
  balsactl node drain $NODE --seconds 120 -o json: exit 0, .node string, .left array
  balsactl run waiting --image balsa.local/demo:v1 -o json: exit 0, .object string, .outcome string
  balsactl scale deployment/web --replicas 0 -o json: exit 0, .object string, .replicas number
  balsactl rollout restart deployment/web -o json: exit 0, .object string, .outcome string
  balsactl delete pod waiting: exit 0, prints pod/waiting deleted
  balsactl node uncordon $NODE -o json: exit 0, .node string, .unschedulable boolean, .changed boolean
  balsactl compact -o json: exit 0, .revision number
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
  balsactl snapshot save: --without-keys, -o=json, --output=json
  balsactl snapshot status: -o=json, --output=json
  balsactl snapshot restore: --data-dir=*, --node-name=*, --node-ip=*, --role=*, --member=*, --cluster-token=*, -o=json, --output=json
  balsactl snapshot schedule: --every=*, --keep=*, --directory=*, --off, -o=json, --output=json
  balsactl snapshot list: -o=json, --output=json
  balsactl node: ""
  balsactl node cordon: -o=json, --output=json
  balsactl node uncordon: -o=json, --output=json
  balsactl node drain: --seconds=*, -o=json, --output=json
  balsactl node remove: --drain-seconds=*, -o=json, --output=json
  balsactl ca: ""
  balsactl ca rotate: --force, -o=json, --output=json
  balsactl doctor: --role=*, --data-dir=*, --run-dir=*, --cni-bin-dir=*, -o=json, --output=json
  balsactl describe: -n=*, --namespace=*, -A, --all-namespaces, -l=*, --selector=*, -o=json, --output=json
  balsactl events: -n=*, --namespace=*, -A, --all-namespaces, --for=*, --types=*, -w, --watch, -o=json, --output=json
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
  balsactl install: --config=*, --data-dir=*, --pod-logs-dir=*, --run-dir=*, --role=*, --join=*, --token=*, --node-name=*, --node-ip=*,
    --node-ipv6=*, --bind-address=*, --api-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*,
    --control-port=*, --join-port=*, --api-relay-port=*, --pod-manifest-path=*, --max-pods=*, --allowed-unsafe-sysctls=*,
    --proxy-health-port=*, --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*, --load-balancer-pool=*, --pod-cidr=*,
    --node-cidr-mask-size=*, --service-cidr=*, --node-port-range=*, --audit-policy-file=*, --audit-log-path=*,
    --encryption-provider-config=*, --anonymous-auth=*, --token-auth-file=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*,
    --oidc-username-claim=*, --oidc-username-prefix=*, --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*,
    --oidc-signing-algs=*, --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*,
    --max-requests-inflight=*, --max-mutating-requests-inflight=*, --request-timeout=*, --shutdown-delay-duration=*,
    --node-monitor-grace-period=*, --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*,
    --secondary-node-eviction-rate=*, --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*,
    --cluster-domain=*, --cluster-dns=*, --proxy-mode=*, --container-runtime-endpoint=*, --cni-bin-dir=*, --store-endpoints=*, --tls-san=*,
    --certificate-lifetime=*, --plugin-dir=*, --log-level=*, --root=*, --no-start, -o=json, --output=json
  balsactl uninstall: --clean, -o=json, --output=json
  balsactl completion: ""
  balsad: --config=*, --data-dir=*, --pod-logs-dir=*, --run-dir=*, --role=*, --join=*, --token=*, --node-name=*, --node-ip=*, --node-ipv6=*,
    --bind-address=*, --api-address=*, --api-port=*, --kubelet-port=*, --store-client-port=*, --store-peer-port=*, --control-port=*,
    --join-port=*, --api-relay-port=*, --pod-manifest-path=*, --max-pods=*, --allowed-unsafe-sysctls=*, --proxy-health-port=*,
    --ingress-http-port=*, --ingress-https-port=*, --ingress-metrics-port=*, --load-balancer-pool=*, --pod-cidr=*, --node-cidr-mask-size=*,
    --service-cidr=*, --node-port-range=*, --audit-policy-file=*, --audit-log-path=*, --encryption-provider-config=*, --anonymous-auth=*,
    --token-auth-file=*, --oidc-issuer-url=*, --oidc-client-id=*, --oidc-ca-file=*, --oidc-username-claim=*, --oidc-username-prefix=*,
    --oidc-groups-claim=*, --oidc-groups-prefix=*, --oidc-required-claim=*, --oidc-signing-algs=*,
    --authentication-token-webhook-config-file=*, --authorization-mode=*, --authorization-webhook-config-file=*, --max-requests-inflight=*,
    --max-mutating-requests-inflight=*, --request-timeout=*, --shutdown-delay-duration=*, --node-monitor-grace-period=*,
    --node-monitor-period=*, --node-startup-grace-period=*, --node-eviction-rate=*, --secondary-node-eviction-rate=*,
    --unhealthy-zone-threshold=*, --large-cluster-size-threshold=*, --terminated-pod-gc-threshold=*, --cluster-domain=*, --cluster-dns=*,
    --proxy-mode=*, --container-runtime-endpoint=*, --cni-bin-dir=*, --store-endpoints=*, --tls-san=*, --certificate-lifetime=*,
    --plugin-dir=*, --log-level=*, -V, --version, --clean
  balsad join: ""
  balsad leave: ""
