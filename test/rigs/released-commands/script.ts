// The script that runs against the last release, on one node. Add lines, but change none that the recording has.

export interface ScriptLine {
  /** For `sh`, in a directory with `manifests`. `$NODE` is the node's name. */
  readonly command: string;
  /** The command changes nothing, so it can be repeated until the cluster has caught up. */
  readonly isQuery?: boolean;
  /** The output is the same in every run, and is recorded word for word. */
  readonly isVerbatim?: boolean;
}

const once = (command: string): ScriptLine => ({ command });
const verbatim = (command: string): ScriptLine => ({ command, isVerbatim: true });
const query = (command: string): ScriptLine => ({ command, isQuery: true });
const tableAndJson = (command: string): ScriptLine[] => [query(command), query(`${command} -o json`)];

export const manifests: Readonly<Record<string, string>> = {
  'app.yaml': `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
        - name: web
          image: balsa.local/demo:v1
          command: [sh, -c, echo started; exec sleep 9999]
          volumeMounts: [{name: data, mountPath: /data}]
`,
  'two-namespaces.yaml': `
{apiVersion: v1, kind: ConfigMap, metadata: {name: app}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: dashboard, namespace: kube-system}}
`,
  'settings.yaml': '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"a": "b"}}',
};

export const script: readonly ScriptLine[] = [
  verbatim('balsactl apply -f app.yaml'),
  verbatim('balsactl apply -n kube-public -f two-namespaces.yaml'),
  once('balsactl apply -f - -o json <settings.yaml'),
  verbatim('balsactl apply --dry-run -f settings.yaml'),
  verbatim('KUBECONFIG=missing BALSA_DATA_DIR=../data balsactl get configmap settings -o name'),
  once('balsactl label configmap/settings tier=web -o json'),
  query('balsactl history configmap/settings -o json'),
  once('balsactl undo configmap/settings -y -o json'),
  once('balsactl delete configmap settings -o json'),
  once('balsactl delete configmap settings'),
  once('balsactl get pod nobody'),
  once('balsactl get pods --no-such-flag'),
  once('balsactl get pods --server 127.0.0.1:1'),
  verbatim('balsactl get jobs'),
  query('balsactl explain pod.spec -o json'),

  once('balsactl token create --role agent --ttl 1h --description ci -o json'),
  ...tableAndJson('balsactl token list'),
  once('balsactl access grant ci --role view --to ci.kubeconfig -o json'),
  once('balsactl access revoke ci -o json'),
  ...tableAndJson('balsactl member list'),
  ...tableAndJson('balsactl cert list'),
  ...tableAndJson('balsactl config list'),
  verbatim('balsactl config get cluster-domain'),
  query('balsactl secrets-encrypt status -o json'),
  query('balsactl plugin list -o json'),
  once('balsactl snapshot save saved.snapshot -o json'),
  once('balsactl snapshot status saved.snapshot -o json'),
  once('balsactl snapshot restore saved.snapshot --data-dir restored --node-name $NODE --node-ip 10.77.0.2 -o json'),
  once('balsactl snapshot schedule --every 6h --keep 3 -o json'),

  query('balsactl rollout status deployment/web -o json'),
  ...tableAndJson('balsactl rollout history deployment/web'),
  query('balsactl get pods -A -o wide'),
  query('balsactl get nodes'),
  query('balsactl get deployments -o json'),
  query('balsactl describe deployment/web -o json'),
  query('balsactl events'),
  query('balsactl logs deployment/web --timestamps -o json'),
  verbatim('balsactl logs -l app=web --tail 1 >log && grep -c started log'),
  verbatim("balsactl exec $(balsactl get pods -o name | cut -d/ -f2) -- sh -c 'echo out; exit 7'"),
  query('balsactl trace deployment/web -o json'),
  query('balsactl why deployment/web -o json'),
  ...tableAndJson('balsactl image list'),
  ...tableAndJson('balsactl volume list'),
  ...tableAndJson('balsactl top nodes'),
  ...tableAndJson('balsactl top pods'),
  ...tableAndJson('balsactl status'),
  once('balsactl silence node/$NODE --for 2h --level down -o json'),
  once('balsactl silence node/$NODE --end -o json'),
  once('balsactl migrate check --from .kube/config -o json'),

  once('balsactl node drain $NODE --dry-run -o json'),
  once('balsactl node drain $NODE --seconds 120 -o json'),
  once('balsactl run waiting --image balsa.local/demo:v1 -o json'),
  once('balsactl scale deployment/web --replicas 0 -o json'),
  once('balsactl rollout restart deployment/web -o json'),
  query('balsactl why pod/waiting -o json; test $? = 1'),
  verbatim('balsactl delete pod waiting'),
  once('balsactl node uncordon $NODE -o json'),
  once('balsactl compact -o json'),
  once('balsactl config set history-retention=12h -o json'),
];
