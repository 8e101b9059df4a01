import t from 'tap';
import { nameOf } from './explanation.ts';
import { withOneWriter } from './one-writer.ts';
import { thoroughFacts } from './testing/thorough-facts.ts';

const object = (kind: string, name: string, rest: object, owner?: string) => {
  const ownerReferences = owner && [{ kind: owner, name: 'db', uid: owner, controller: true }];
  const apiVersion = /^P/.test(kind) ? 'v1' : 'apps/v1';
  return { apiVersion, kind, metadata: { namespace: 'shop', name, uid: kind, ownerReferences }, ...rest };
};

/** Returns the step for a Deployment whose pod `old` runs on a claim, while its pod `new` is pending. */
function stepFor(step: object, { accessMode = 'ReadWriteOnce', readOnly = false, phase = 'Running', ...fields } = {}) {
  const spec = {
    nodeName: 'a',
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
    containers: [{ volumeMounts: [{ name: 'data', readOnly }] }],
  };
  const pods = Object.entries({ old: phase, new: 'Pending' }).map(([name, phase]) =>
    object('Pod', name, { spec, status: { phase } }, 'ReplicaSet'),
  );
  const facts = thoroughFacts({
    pods,
    replicasets: [object('ReplicaSet', 'db', {}, 'Deployment')],
    deployments: [object('Deployment', 'db', { spec: { template: { spec }, ...fields } })],
    persistentvolumeclaims: [object('PersistentVolumeClaim', 'data', { spec: { accessModes: [accessMode] } })],
  });
  const cause = withOneWriter({ evidence: [], next: 'correct it', objects: [nameOf(pods[0])], ...step }, facts);
  return { ...cause, command: cause.command?.line ?? cause.command };
}

const recreate = `kubectl patch deployment/db --type=merge -p '{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}' -n shop`;
const edit = 'balsactl edit deployment/db -n shop';

t.test('a command that starts a rollout stops the old pod first', async (t) => {
  for (const command of [
    edit,
    'balsactl rollout resume deployment/db -n shop',
    "kubectl patch deployment/db -p '{}' -n shop",
  ])
    t.equal(stepFor({ command }).command, `${recreate} && ${command}`);
  t.equal(
    stepFor({ id: 'StaleSettings', next: 'restart its workload' }).command,
    `${recreate} && balsactl rollout restart deployment/db -n shop`,
  );
  t.match(
    stepFor({ command: 'balsactl undo deployment/db --to 7 -n shop' }, { strategy: { type: 'Recreate' } }).command,
    /--replicas 0 .* kubectl wait --for=delete .*pod\/old .* balsactl undo /,
  );
});

t.test('a step in words that starts a pod names the command to run first', async (t) => {
  t.match(stepFor({ next: 'undo it, and restart the pods' }).evidence[0], recreate);
  t.match(stepFor({ objects: [{ kind: 'Pod', namespace: 'shop', name: 'new' }] }).evidence[0], recreate);
  t.match(stepFor({ command: 'balsactl undo deployment/db --dry-run -n shop' }).evidence[0], '--replicas 0');
  t.strictSame(stepFor({ next: 'read its log' }).evidence, []);
});

t.test('no command scales a Deployment up while a pod writes to its claim', async (t) => {
  const command = 'balsactl scale deployment/db --replicas 1 -n shop';
  t.equal(stepFor({ command }, { replicas: 0 }).command, undefined);
  t.equal(stepFor({ command }, { replicas: 0, phase: 'Succeeded' }).command, command);
});

t.test('a command stays as it is where no second writer can start, or one is meant', async (t) => {
  for (const fields of [
    { strategy: { type: 'Recreate' } },
    { replicas: 2 },
    { readOnly: true },
    { phase: 'Pending' },
    { accessMode: 'ReadWriteMany' },
    { accessMode: 'ReadWriteOncePod' },
  ])
    t.equal(stepFor({ command: edit }, fields).command, edit, JSON.stringify(fields));
});
