import t from 'tap';
import { nameOf } from './explanation.ts';
import { withOneWriter } from './one-writer.ts';
import { patchCommand } from './remedies.ts';
import { thoroughFacts } from './testing/thorough-facts.ts';
import { editCommand } from './words.ts';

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

t.test('no command scales a Deployment up while a pod writes to its claim', async (t) => {
  const command = patchCommand(object('Deployment', 'db', {}), { spec: { replicas: 1 } });
  t.equal(stepFor({ command }, { replicas: 0 }).command, undefined);
  for (const fields of [{ phase: 'Succeeded' }, { readOnly: true }, { accessMode: 'ReadWriteMany' }])
    t.equal(stepFor({ command }, { replicas: 0, ...fields }).command, command.line, JSON.stringify(fields));
});

t.test('a command that starts a rollout stays as it is', async (t) => {
  const command = editCommand(object('Deployment', 'db', {}));
  t.match(stepFor({ command }), { command: command.line, next: 'correct it' });
});
