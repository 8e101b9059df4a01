import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startHollowKubelets } from '../../../daemon/node/testing/in-process-cluster.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { eventually } from '../../harness/test-node.ts';
import type { Pair } from './pair.ts';
import { programPath, startProgram } from './programs.ts';

/** The containers are imagined: nothing listens at their addresses. */
const noProbes = '--set livenessProbe=null,readinessProbe=null';

/** Commands in their order, and what each must print. Those with `get` are repeated until they do. */
const tour: readonly (readonly [command: string, prints: RegExp])[] = [
  ['kubectl get leases -n kube-system', /kube-controller-manager.*\nkube-scheduler/],
  ['kubectl get nodes -o jsonpath={..podCIDR}', /10\.244\.\d+\.0\/24 10\.244/],
  ['kubectl create namespace tour', /created/],
  ['kubectl get configmaps,serviceaccounts', /kube-root-ca.crt.*default/s],
  [`kubectl apply -f ${join(import.meta.dirname, 'workloads.yaml')}`, /created/],
  ['kubectl rollout status deployment/web', /successfully/],
  ['kubectl rollout status daemonset/agent', /successfully/],
  ['kubectl rollout status statefulset/data', /complete/],
  ['kubectl get persistentvolumeclaims', /Bound/],
  ['kubectl get resourceclaims', /allocated,reserved/],
  ['kubectl get endpointslices -o jsonpath={..ready}', /^true true true$/],
  ['kubectl get poddisruptionbudgets -o jsonpath={..disruptionsAllowed}', /^1$/],
  ['kubectl get resourcequotas', /services: 1\/9/],
  ['kubectl get jobs', /Failed/],
  ['kubectl get events --field-selector reportingComponent=default-scheduler', /Successfully assigned/],
  ['kubectl set image deployment/web web=nginx:2', /updated/],
  ['kubectl rollout status deployment/web', /successfully/],
  ['kubectl rollout undo deployment/web', /rolled back/],
  ['kubectl rollout status deployment/web', /successfully/],
  ['kubectl get replicasets -o name', /^\S+\n\S+\n$/],
  ['kubectl drain n1 --ignore-daemonsets --pod-selector app=web', /drained/],
  ['kubectl delete deployment web --cascade=foreground', /deleted/],
  ['kubectl get pods,replicasets -l app=web -o name', /^$/],
  ['helm create chart', /Creating/],
  [`helm install one chart --wait ${noProbes} --set image.tag=1,ingress.enabled=true`, /STATUS: deployed/],
  [`helm upgrade one chart --wait ${noProbes} --set image.tag=2,replicaCount=2`, /REVISION: 2/],
  ['kubectl get deployments,ingresses --no-headers', /^\S*one-chart +2\/2.*\n$/],
  ['helm rollback one 1 --wait', /success/],
  [`helm upgrade one chart --wait --server-side=false ${noProbes} --set image.tag=2`, /REVISION: 4/],
  ['helm history one', /superseded.*Rollback to 1.*deployed/s],
  ['helm uninstall one --wait', /uninstalled/],
  ['kubectl delete namespace tour', /deleted/],
  ['kubectl get persistentvolumes', /Released/],
];

/** In a log: the API has refused what the original takes. */
const refusals =
  /cannot \w+ resource|is invalid|Internal error|Failed to watch|unable to decode|could not find the requested resource/;

/** Kubernetes' own scheduler and controller manager, with their default roles, run a cluster on Balsa's API; kubectl and Helm use it. */
export async function runControlPlane({ balsa, report }: Pair): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-control-plane-'));
  const start = (name: string, ...args: string[]) => {
    const { cert, key } = balsa.clientCertificate(`system:${name}`, []);
    const config = JSON.parse(readFileSync(balsa.kubeconfig, 'utf8'));
    config.users[0].user = { 'client-certificate-data': btoa(cert), 'client-key-data': btoa(key) };
    writeFileSync(join(directory, name), JSON.stringify(config));
    return startProgram(name, [`--kubeconfig=${join(directory, name)}`, '--secure-port=0', ...args], directory);
  };
  const run = async (command: string, prints: RegExp) => {
    const [name = '', ...args] = command.split(' ');
    const options = { cwd: directory, timeout: 120_000, env: { HOME: directory, KUBECONFIG: balsa.kubeconfig } };
    const program = name === 'helm' ? join(fetched.helm(), name) : programPath(name);
    const { stdout } = await promisify(execFile)(program, ['--namespace=tour', ...args], options);
    if (!prints.test(stdout)) throw new Error(`printed ${stdout}`);
    return true;
  };
  const kubelets = await startHollowKubelets(balsa.api, directory, ['nginx:1', 'nginx:2']);
  const programs = [
    start('kube-scheduler'),
    start(
      'kube-controller-manager',
      '--use-service-account-credentials',
      '--allocate-node-cidrs',
      '--cluster-cidr=10.244.0.0/16',
      `--flex-volume-plugin-dir=${join(directory, 'flex')}`,
    ),
  ];
  try {
    for (const [command, prints] of tour) {
      await (command.includes(' get ') ? eventually(command, () => run(command, prints)) : run(command, prints));
      report.add(command, []);
    }
  } finally {
    report.add(
      'their logs',
      programs.flatMap((program) => program.log().split('\n')).filter((line) => refusals.test(line)),
    );
    await Promise.all([...programs, ...kubelets].map((part) => part.stop()));
    rmSync(directory, { recursive: true });
  }
}
