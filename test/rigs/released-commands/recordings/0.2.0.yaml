# What changed in this release. Written by: npm run rig -- released-commands 0.2.0
results:
  balsactl why deployment/web -o json: exit 0, .object.apiVersion string, .object.kind string, .object.namespace string, .object.name string,
    .verdict string, .state string, .causes array, .checked array, .checked[] string, .notChecked array
  balsactl why pod/waiting -o json; test $? = 1: exit 0, .object.apiVersion string, .object.kind string, .object.namespace string,
    .object.name string, .verdict string, .state string, .causes array, .causes[].id string, .causes[].severity string, .causes[].summary
    string, .causes[].evidence array, .causes[].evidence[] string, .causes[].next string, .causes[].command string, .causes[].objects array,
    .causes[].objects[].apiVersion string, .causes[].objects[].kind string, .causes[].objects[].namespace string, .causes[].objects[].name
    string, .causes[].path array, .causes[].path[].apiVersion string, .causes[].path[].kind string, .causes[].path[].namespace string,
    .causes[].path[].name string, .checked array, .notChecked array
  balsactl undo configmap/settings -y -o json: exit 0, .object string, .revision number, .undoes.revision number, .undoes.type string,
    .undoes.time string, .undoes.isTimeExact boolean, .undoes.manager string, .undoes.user string, .changes array, .changes[].object string,
    .changes[].action string, .changes[].diff array, .changes[].diff[].path string, .changes[].diff[].before.tier string, .notes array,
    .results array, .results[].object string, .results[].outcome string, .results[].notes array
  balsactl config list: exit 0, columns OPTION | SOURCE | VALUE
  balsactl config list -o json: exit 0, .server string, .options array, .options[].name string, .options[].scope string, .options[].value
    string, .options[].source string
  balsactl config get cluster-domain: exit 0, prints cluster.local
  balsactl config set history-retention=12h -o json: exit 0, .changed array, .changed[] string, .warnings array
flags:
  balsactl doctor: --role=*, --data-dir=*, --run-dir=*, --cni-bin-dir=*, --snapshotter=*, --pod-cidr=*, --service-cidr=*, -o=json, --output=json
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
  balsactl dev up: --name=*, -o=json, --output=json, --nodes=*, --real, --disable=*
  balsactl config: ""
  balsactl config list: -o=json, --output=json
  balsactl config get: -o=json, --output=json
  balsactl config set: -o=json, --output=json
  balsactl config unset: -o=json, --output=json
  balsactl plugin remove: -o=json, --output=json
  balsactl undo: -n=*, --namespace=*, --to=*, --dry-run, -y, --yes, -o=json, --output=json
  balsactl dev envtest: --dir=*, -o=json, --output=json
  balsactl upgrade: --sha256=*, --public-key=*, --skip=*, --snapshot-dir=*, --no-snapshot, --timeout=*, -o=json, --output=json
  balsactl kubeconfig: --to=*, -o=json, --output=json
