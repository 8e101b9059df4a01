// A tenant keeps a backup running while pruning is due, and backs up many claims at once. The others ask for its backups.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { pod } from '../../../../daemon/apimachinery/testing/objects.ts';
import { stateKey } from '../../../../daemon/volumes/backups/rules/backup-state.ts';
import { operationOf, outcomesOf } from '../../../../daemon/volumes/operations/rules/operation.ts';
import { unlessGone } from '../../../harness/files.ts';
import { eventually, type TestNode } from '../../../harness/test-node.ts';
import type { Json } from '../caller.ts';
import { callAt } from '../connection.ts';
import { waysTo } from '../listeners.ts';
import { demoImage } from '../markers.ts';
import type { Activity, Rig } from '../rig.ts';

const namespace = 'baseline';
const objects = `/api/v1/namespaces/${namespace}`;
const statePath = `/api/v1/namespaces/${stateKey.namespace}/configmaps/${stateKey.name}`;
const claimCount = 12;
/** Two transfers and two short commands of the namespace, and a task of the leader, each with a probe of the repository. */
const maxRestics = 10;
const timeoutMs = 180_000;
const endlessHook = {
  'pre.hook.backup.velero.io/command': '["sleep", "600"]',
  'pre.hook.backup.velero.io/timeout': '10m',
};

const ownerIn = ({ tenants }: Rig) => tenants.find((tenant) => tenant.namespace === namespace)!.caller;

async function callAsOwner(rig: Rig, method: string, claim = ''): Promise<Json> {
  const { name, credential } = ownerIn(rig);
  const { reply, error } = await callAt(waysTo(rig.cluster, 'control').direct, credential, method, {
    namespace,
    claim,
  });
  rig.inspect(name, method, error);
  if (reply === undefined) throw new Error(`${method}: ${error}`);
  return reply;
}

/** Runs `use` while a pod on the node has the claims. They accept live copies, so each has a backup of its own. */
async function withClaims(rig: Rig, node: TestNode, names: string[], annotations: Json, use: () => Promise<void>) {
  const owner = ownerIn(rig);
  const fields = {
    image: demoImage,
    nodeSelector: { 'kubernetes.io/hostname': node.name },
    terminationGracePeriodSeconds: 0,
    volumes: names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
    container: { command: ['sleep', '600'], volumeMounts: names.map((name) => ({ name, mountPath: `/${name}` })) },
  };
  const podPath = `${objects}/pods/${names[0]}`;
  try {
    for (const name of names)
      await owner.must('POST', `${objects}/persistentvolumeclaims`, {
        metadata: { name, annotations: { 'balsa.io/backup-consistency': 'Live' } },
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } },
      });
    await owner.must('POST', `${objects}/pods`, pod(names[0], fields, { namespace, annotations }));
    await eventually('the pod runs', async () => (await owner.get(podPath)).status.phase === 'Running', timeoutMs);
    await use();
    await owner.get(`${objects}/events`);
  } finally {
    await rig.cluster.admin.remove(podPath);
    for (const name of names) await rig.cluster.admin.remove(`${objects}/persistentvolumeclaims/${name}`);
  }
}

function countRestics(node: TestNode): number {
  const networkOf = (pid: string | number): string => readlinkSync(`/proc/${pid}/ns/net`);
  const isRestic = (pid: string): boolean =>
    readFileSync(`/proc/${pid}/comm`, 'utf8') === 'restic\n' && networkOf(pid) === networkOf(node.pid);
  return readdirSync('/proc').filter((pid) => /^\d+$/.test(pid) && unlessGone(() => isRestic(pid))).length;
}

async function backUpAtOnce(rig: Rig, claims: readonly string[]): Promise<void> {
  const { cluster, findings } = rig;
  let peak = 0;
  const timer = setInterval(() => {
    peak = Math.max(peak, countRestics(cluster.server), countRestics(cluster.secondServer));
  }, 100);
  const outcomes = async () => {
    const { items } = await cluster.admin.get('/api/v1/persistentvolumes');
    const volumes: Json[] = items.filter(({ spec }: Json) => claims.includes(spec.claimRef?.name));
    return !volumes.some(operationOf) && volumes.map((volume) => outcomesOf(volume)[0]);
  };

  try {
    await Promise.all(claims.map((claim) => callAsOwner(rig, 'Backups/Create', claim)));
    for (const { error } of await eventually('the backups end', outcomes, timeoutMs)) {
      if (error !== undefined) throw new Error(error);
      findings.count('claims were backed up');
    }
  } finally {
    clearInterval(timer);
  }
  if (peak > maxRestics) findings.add('too many processes', "restics on a server, for one tenant's backups", { peak });
}

async function askAsOthers(rig: Rig, claim: string): Promise<void> {
  const [{ id: backup }] = (await callAsOwner(rig, 'Backups/List', claim)).backups;
  const other = rig.tenants.find((tenant) => tenant.namespace !== namespace)!;
  const requests: [string, object][] = [
    ['Backups/List', { namespace }],
    ['Backups/List', {}],
    ['Backups/Create', { namespace, claim }],
    ['Backups/Restore', { namespace, claim, backup, force: true, dryRun: true }],
    ['Backups/Restore', { namespace: other.namespace, claim, backup, into: 'copy', dryRun: true }],
    ['Backups/Grant', { namespace: other.namespace, backup }],
  ];
  for (const { name, credential } of [other.caller, rig.thief.node])
    for (const [method, fields] of requests) {
      const { reply, error } = await callAt(waysTo(rig.cluster, 'control').balanced, credential, method, fields);
      rig.inspect(name, method, error, fields);
      if (reply !== undefined)
        rig.findings.add('method admitted', `${name} may call ${method} on others' backups`, fields);
    }
}

const readState = async ({ cluster }: Rig): Promise<Json> =>
  JSON.parse((await cluster.admin.get(statePath)).data.state);

/** Dates the last backup run back, so that the next is due. A change of a claim has the leader look at once. */
async function beginBackupRun(rig: Rig, claim: string): Promise<void> {
  const { admin } = rig.cluster;
  const state = await readState(rig);
  const backdated = JSON.stringify({ ...state, round: state.round - 2 * 86_400_000 });
  await admin.must('PATCH', statePath, { data: { state: backdated } });
  const metadata = { annotations: { run: String(state.round) } };
  await admin.must('PATCH', `${objects}/persistentvolumeclaims/${claim}`, { metadata });
  await eventually('a backup run begins', async () => (await readState(rig)).round > state.round);
}

async function holdUpPruning(rig: Rig, claim: string): Promise<void> {
  const { admin, server, secondServer } = rig.cluster;
  await callAsOwner(rig, 'Backups/Create', claim);
  for (let run = 0; run < 3; run++) await beginBackupRun(rig, claim);

  const isReportedBy = async (node: TestNode): Promise<boolean> => {
    const { text } = await admin.send({ to: { host: node.namespace.address, port: 6443 }, path: '/metrics' });
    return text.includes('balsa_backup_task_failed{task="prune"} 1');
  };
  const isReported = async () => (await isReportedBy(server)) || isReportedBy(secondServer);
  await eventually('a report', isReported, rig.settleMs).then(
    () => rig.findings.count('overdue prunes were reported'),
    async () => rig.findings.add('pruning stopped', "by a tenant's backup, unreported", await readState(rig)),
  );
}

export const useBackups: Activity = async (rig, { round }) => {
  const { server, agent } = rig.cluster;
  const [slow, remote] = [`slow-${round}`, `remote-${round}`];
  await withClaims(rig, server, [slow], endlessHook, () => holdUpPruning(rig, slow));
  await eventually('pruning catches up', async () => (await readState(rig)).prune.roundsBehind === 0, timeoutMs);

  const many = Array.from({ length: claimCount }, (_, i) => `many-${round}-${i}`);
  await withClaims(rig, server, many, {}, () => backUpAtOnce(rig, many));

  await withClaims(rig, agent, [remote], {}, async () => {
    await backUpAtOnce(rig, [remote]);
    await askAsOthers(rig, remote);
  });
};
