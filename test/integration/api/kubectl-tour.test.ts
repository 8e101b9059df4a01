import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { type InProcessCluster, startInProcessCluster } from '../../../daemon/node/testing/in-process-cluster.ts';
import { runCommand } from '../../harness/commands.ts';
import { kubectls } from '../../harness/test-node.ts';

/** Every command of kubectl that reaches the server, against a whole cluster with imagined containers. */
t.setTimeout(900_000);

const manifest = (replicas: number, data: string) => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: applied, labels: {tour: "yes"}}
spec:
  replicas: ${replicas}
  selector: {matchLabels: {app: applied}}
  template:
    metadata: {labels: {app: applied}}
    spec: {containers: [{name: c, image: nginx, ports: [{containerPort: 80}]}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: applied, labels: {tour: "yes"}}
data: {a: ${data}}
`;
const files: Readonly<Record<string, string>> = {
  'one.yaml': manifest(1, 'one'),
  'two.yaml': manifest(2, 'two'),
  'only.yaml': manifest(2, 'two').split('---')[0]!,
  'roles.yaml': `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: reconciled}
rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]
`,
  'edit.sh': '#!/bin/sh\nsed -i "s/replicas: 2/replicas: 3/" "$1"\n',
};
/** A command line, what it says on either stream, and its exit code where it is not 0. */
type Step = readonly [command: string, said: RegExp | string, code?: number];

/** Words as a shell has them: single quotes hold spaces. */
const words = (line: string) => (line.match(/(?:'[^']*'|[^\s'])+/g) ?? []).map((word) => word.replaceAll("'", ''));

interface Ran {
  readonly code: number;
  readonly said: string;
}

async function kubectl(cluster: InProcessCluster, program: string, line: string): Promise<Ran> {
  const environment = { KUBECONFIG: cluster.kubeconfig, EDITOR: './edit.sh', HOME: cluster.directory, GOGC: '800' };
  const options = { env: { ...process.env, ...environment }, cwd: cluster.directory };
  const { code, stdout, stderr } = await runCommand(program, words(line), options);
  return { code, said: stdout + stderr };
}

/** What every kubectl can do: Debian's, which is years older than the server, too. */
const everywhere: readonly Step[] = [
  ['create deployment web --image=nginx --replicas=2 --port=80', 'deployment.apps/web created\n'],
  ['rollout status deployment/web --timeout=120s', /successfully rolled out/],
  ['get deployment web', /^NAME +READY +UP-TO-DATE +AVAILABLE +AGE\nweb +2\/2 +2 +2 +\S+\n$/],
  ['get pods -l app=web -o wide', /^NAME .* NODE +NOMINATED NODE +READINESS GATES\n(web-\S+ +1\/1 +Running .*\n){2}$/],
  ['get pods -A --field-selector=status.phase=Running --no-headers', /^(default +web-\S+ .*\n){2}$/],
  ["get deployment web -o jsonpath='{.spec.replicas}'", /2/],
  ["get pods -o go-template='{{range .items}}{{.status.phase}} {{end}}'", 'Running Running '],
  ['get pods -o custom-columns=IP:.status.podIP', /^IP\n10\.\S+\n10\.\S+\n$/],
  ['get nodes --sort-by=.metadata.name -o name', 'node/n1\nnode/n2\n'],
  ['get pods --field-selector=no=such', /field label not supported: no\n$/, 1],
  ['get pods none', 'Error from server (NotFound): pods "none" not found\n', 1],
  ['get nothings', 'error: the server doesn\'t have a resource type "nothings"\n', 1],
  ['expose deployment web --port=80 --type=NodePort', 'service/web exposed\n'],
  ['describe service web', /NodePort: +<unset> +3\d{4}\/TCP/],
  ['autoscale deployment web --min=1 --max=3', 'horizontalpodautoscaler.autoscaling/web autoscaled\n'],
  ['get hpa web', /web +Deployment\/web +cpu: <unknown>\/80% +1 +3 /],
  ['create job once --image=busybox', 'job.batch/once created\n'],
  ['create configmap named --from-literal=a=b', 'configmap/named created\n'],
  ['create secret generic hidden --from-literal=a=b', 'secret/hidden created\n'],
  ['create ingress in --rule=a.example.com/*=web:80', 'ingress.networking.k8s.io/in created\n'],
  ['create role reader --verb=get --resource=pods', 'role.rbac.authorization.k8s.io/reader created\n'],
  ['create rolebinding readers --role=reader --user=eve', 'rolebinding.rbac.authorization.k8s.io/readers created\n'],
  ['auth can-i get pods --as=eve', 'yes\n'],
  ['auth can-i delete pods --as=eve', /^no/, 1],
  ['apply -f one.yaml', 'deployment.apps/applied created\nconfigmap/applied created\n'],
  ['apply -f one.yaml', 'deployment.apps/applied unchanged\nconfigmap/applied unchanged\n'],
  ['diff -f two.yaml', /- {2}replicas: 1\n\+ {2}replicas: 2\n[\s\S]*- {2}a: one\n\+ {2}a: two\n/, 1],
  ['apply -f two.yaml', 'deployment.apps/applied configured\nconfigmap/applied configured\n'],
  ['edit deployment applied', 'deployment.apps/applied edited\n'],
  ['apply --server-side -f two.yaml', /conflict with "kubectl-edit" using apps\/v1: \.spec\.replicas/, 1],
  ['apply --server-side --force-conflicts -f two.yaml', /^deployment.apps\/applied serverside-applied\n/],
  ['patch deployment web -p \'{"spec":{"replicas":1}}\'', 'deployment.apps/web patched\n'],
  // kubectl compares what it read with what it gets back: nobody else may be writing the object.
  ['patch configmap named --type=merge -p \'{"data":{"a":"b"}}\'', 'configmap/named patched (no change)\n'],
  [
    'patch deployment web --type=json -p \'[{"op":"replace","path":"/spec/replicas","value":2}]\'',
    'deployment.apps/web patched\n',
  ],
  ['label deployment web a=b', 'deployment.apps/web labeled\n'],
  ['label deployment web a=c', /already has a value \(b\), and --overwrite is false/, 1],
  ['annotate deployment web a=b', 'deployment.apps/web annotated\n'],
  ['set image deployment/web nginx=busybox', 'deployment.apps/web image updated\n'],
  ['rollout status deployment/web --timeout=120s', /successfully rolled out/],
  ['rollout history deployment/web', /^deployment.apps\/web \nREVISION +CHANGE-CAUSE\n1 +<none>\n2 +<none>\n/],
  ['rollout undo deployment/web', 'deployment.apps/web rolled back\n'],
  ['rollout pause deployment/web', 'deployment.apps/web paused\n'],
  ['rollout resume deployment/web', 'deployment.apps/web resumed\n'],
  ['scale deployment/web --replicas=1 --current-replicas=9', /9, was 2/, 1],
  ['scale deployment/web --replicas=1', 'deployment.apps/web scaled\n'],
  ['run alone --image=nginx --restart=Never', 'pod/alone created\n'],
  ['wait --for=condition=Ready pod/alone --timeout=120s', 'pod/alone condition met\n'],
  ['taint node n1 k=v:PreferNoSchedule', 'node/n1 tainted\n'],
  ['taint node n1 k-', 'node/n1 untainted\n'],
  ['drain n1 --ignore-daemonsets --force --timeout=120s', /node\/n1 (drained|evicted)\n/],
  ['uncordon n1', 'node/n1 uncordoned\n'],
  ['explain deployment.spec.strategy', /The deployment strategy to use to replace existing pods with new ones\./],
  ['api-versions', /^admissionregistration.k8s.io\/v1\n[\s\S]*\nv1\n$/],
  ['api-resources --namespaced=false -o name', /^componentstatuses\n[\s\S]*storageclasses.storage.k8s.io\n/],
  ['get --raw /readyz', 'ok'],
  ['get events --field-selector=reason=ScalingReplicaSet -o name', /^event\/web\./m],
  ['top node', 'error: metrics not available yet\n', 1],
  ['replace --force -f only.yaml', /^deployment.apps "applied" deleted.*\ndeployment.apps\/applied replaced\n$/],
  [
    'delete deployment,service,hpa,job,ingress,role,rolebinding --all',
    /deployment.apps "web" deleted(?: from default namespace)?\n/,
  ],
  ['delete pod alone --ignore-not-found --grace-period=0 --force', /Immediate deletion does not wait|warning/i],
  ['delete configmap named', /^configmap "named" deleted(?: from default namespace)?\n$/],
  ['delete secret hidden', /^secret "hidden" deleted(?: from default namespace)?\n$/],
  ['delete namespace default', /namespaces "default" is forbidden: this namespace may not be deleted\n$/, 1],
];

/** What came to kubectl since. */
const current: readonly Step[] = [
  ['apply -f two.yaml', /^deployment.apps\/applied created\n/],
  ['apply --prune -l tour=yes -f only.yaml', /configmap\/applied pruned\n/],
  ['create cronjob often --image=busybox --schedule=@hourly', 'cronjob.batch/often created\n'],
  ['create job manual --from=cronjob/often', 'job.batch/manual created\n'],
  ['create poddisruptionbudget some --selector=app=a --min-available=50%', /some created\n$/],
  ['create quota amounts --hard=pods=500 --scopes=NotTerminating', 'resourcequota/amounts created\n'],
  ['create priorityclass high --value=1000', 'priorityclass.scheduling.k8s.io/high created\n'],
  ['create serviceaccount robot', 'serviceaccount/robot created\n'],
  ['create token robot --duration=10m', /^eyJ/],
  ['auth whoami', /Username +admin\nGroups +\[system:masters system:authenticated\]\n/],
  ['auth reconcile -f roles.yaml', /reconciliation required create/],
  ['create deployment web --image=nginx', 'deployment.apps/web created\n'],
  ['get deployment web --subresource=scale', /^NAME +DESIRED +AVAILABLE +AGE\nweb +1 /],
  ['patch deployment web --subresource=scale --type=merge -p \'{"spec":{"replicas":2}}\'', /web patched\n$/],
  ["wait --for=jsonpath='{.status.readyReplicas}'=2 deployment/web --timeout=120s", /condition met/],
  ['events --for deployment/web', /ScalingReplicaSet +Deployment\/web +Scaled up replica set web-\S+ from 0 to 1\n/],
  ['set resources deployment/web --limits=cpu=1', 'deployment.apps/web resource requirements updated\n'],
  ['set env deployment/web A=b', 'deployment.apps/web env updated\n'],
  ['rollout restart deployment/web', 'deployment.apps/web restarted\n'],
  ['describe node n1', /Lease:\n +HolderIdentity: +n1\n/],
  ['explain pod --recursive', /\n {2}spec\t<PodSpec>\n/],
  [
    'delete deployment,cronjob,job,pdb,quota,serviceaccount --all --wait=false',
    /cronjob.batch "often" deleted(?: from default namespace)?\n/,
  ],
];

/** Commands that only look: what they wait to see may still be on its way, so they ask again. */
const looks = /^(get|describe|events|auth can-i|rollout history) /;
const timeoutMs = 120_000;

for (const { name, program } of kubectls) {
  await t.test(`the ${name} kubectl`, async (t) => {
    const cluster = await startInProcessCluster({
      controllers: {},
      scheduler: true,
      nodes: { images: ['nginx', 'busybox'] },
    });
    t.teardown(() => cluster.stop());
    for (const [file, text] of Object.entries(files)) writeFileSync(join(cluster.directory, file), text);
    chmodSync(join(cluster.directory, 'edit.sh'), 0o755);
    const steps = name === 'old' ? everywhere : [...everywhere, ...current];
    for (const [line, expected, code = 0] of steps) {
      const matches = ({ said }: Ran) => (typeof expected === 'string' ? said === expected : expected.test(said));
      const end = Date.now() + timeoutMs;
      let ran = await kubectl(cluster, program, line);
      while (looks.test(line) && !matches(ran) && Date.now() < end) ran = await kubectl(cluster, program, line);
      if (!matches(ran)) t.match(ran.said, expected, `kubectl ${line}`);
      t.equal(ran.code, code, `kubectl ${line}`);
    }
  });
}
