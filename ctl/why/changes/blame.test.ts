import t from 'tap';
import type { Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  configmaps,
  deployments,
  persistentvolumeclaims,
  rolebindings,
  services,
} from '../../../daemon/apimachinery/types/resources.ts';
import { type CauseId, keyOfName, nameOf, type TracedCause } from '../explanation.ts';
import { blame, coincidences, type Evidence, names } from './blame.ts';
import { type Change, nameAt, type Timeline } from './recorded-changes.ts';
import { failingSince, suspectsFor } from './suspects.ts';

const minute = 60_000;
const timestamp = (minutes: number): string => new Date(minutes * minute).toISOString();

const workload = (availableReplicas: number) => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { namespace: 'shop', name: 'web', generation: 1 },
  spec: { replicas: 1 },
  status: { observedGeneration: 1, replicas: 1, updatedReplicas: 1, availableReplicas },
});

/** The pod is created in minute 10 and fails in minute 20. A restart makes it ready for a second in minute 40. */
const pod: Pod = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { namespace: 'shop', name: 'web-1', creationTimestamp: timestamp(10) },
  spec: {
    serviceAccountName: 'web',
    containers: [{ name: 'web', envFrom: [{ configMapRef: { name: 'settings' } }] }],
    volumes: [{ name: 'token', projected: { sources: [{ serviceAccountToken: { path: 'token' } }] } }],
  },
  status: {
    conditions: [{ type: 'Ready', status: 'False', lastTransitionTime: timestamp(40) }],
    containerStatuses: [{ name: 'web', image: '', imageID: '', ready: false, restartCount: 3 }],
  },
};
const states = [10, 20, 40, 40.02].map((minutes, index) => ({
  time: minutes * minute,
  object: workload(1 - (index % 2)),
}));

const changeOf = (resource: Resource, name: string, minutes: number, path?: string, object = {}): Change => ({
  place: { resource, name, namespace: 'shop' },
  type: path ? 'Modified' : 'Deleted',
  revision: 2,
  time: minutes * minute,
  isTimeExact: true,
  fields: path ? [{ path, before: 'old', after: 'new' }] : [],
  before: { revision: 1, object },
});
const revoked = (minutes: number, subject: object): Change =>
  changeOf(rolebindings, 'access', minutes, undefined, {
    subjects: [{ kind: 'ServiceAccount', name: 'web', ...subject }],
  });

async function isBlamed(change: Change, id: CauseId = 'CrashLoop'): Promise<boolean> {
  const path = [nameOf(pod)];
  const cause: TracedCause = { id, level: 'down', summary: 'DB_HOST is wrong', evidence: [], objects: path, path };
  const evidence: Evidence = {
    timelines: new Map<string, Timeline>([
      [keyOfName(nameOf(workload(0))), { changes: [], states }],
      [keyOfName(nameAt(change.place)), { changes: [change], states }],
    ]),
    now: 50 * minute,
    proven: new Map([[change, new Set()]]),
    suppose: async () => ({ gone: new Set(), remaining: new Set(), added: [] }),
    subjectOf: () => ({ object: pod, pod, workload: workload(0) }),
  };
  return (await blame([cause], evidence, 0)).has(cause) || coincidences(cause, evidence) !== undefined;
}

t.test('a change is blamed only if it came before the failure', async (t) => {
  for (const [minutes, expected] of [
    [19.5, true],
    [30, false],
    [45, false],
  ] as const) {
    for (const path of ['data.mode', 'data.DB_HOST'])
      t.equal(
        await isBlamed(changeOf(configmaps, 'settings', minutes, path)),
        expected,
        `${path} in minute ${minutes}`,
      );
    t.equal(await isBlamed(revoked(minutes, {})), expected, `a binding in minute ${minutes}`);
  }
});

t.test('a change is blamed only if it can have that effect', async (t) => {
  for (const [name, change] of Object.entries({
    "a person's binding": revoked(19.5, { kind: 'User' }),
    "the binding of another namespace's account": revoked(19.5, { namespace: 'other' }),
    'another ConfigMap': changeOf(configmaps, 'other', 19.5, 'data.mode'),
    'another workload': changeOf(deployments, 'other', 19.5),
    'the Service in front of the pod': changeOf(services, 'web', 19.5, 'spec.sessionAffinity'),
    "the workload's label": changeOf(deployments, 'web', 5, 'metadata.labels.team'),
    'a template that is newer than the pod': changeOf(deployments, 'web', 19.5, 'spec.template.spec.hostname'),
  }))
    t.notOk(await isBlamed(change), name);
  for (const id of ['ImagePull', 'Unschedulable'] as const)
    t.notOk(await isBlamed(changeOf(configmaps, 'settings', 19.5, 'data.mode'), id), `a setting, for ${id}`);
});

t.test(
  'a pod that starts later tries a changed setting, but not a claim that had grown under its predecessor',
  async (t) => {
    const setting = changeOf(configmaps, 'settings', 12, 'data.mode');
    const growth = changeOf(persistentvolumeclaims, 'data', 12, 'spec.resources.requests.storage');
    const lateGrowth = { ...growth, time: 19.5 * minute };
    const successor = { ...pod, metadata: { ...pod.metadata, creationTimestamp: timestamp(20) } };

    const { untried } = suspectsFor({ changes: [], states }, [setting, growth, lateGrowth], successor, 50 * minute);
    t.same(untried, [setting, lateGrowth]);
  },
);

t.test("a custom resource's status may have any shape", async (t) => {
  for (const conditions of [[null], 'text', {}]) {
    const widget = { kind: 'Widget', status: { conditions, containerStatuses: 1 } };
    t.equal(failingSince(widget, { changes: [], states }, 0), Infinity);
  }
});

t.test('a deletion is named by the object that a cause misses, and not by its words', async (t) => {
  const deletion = changeOf(services, 'db', 19.5);
  t.ok(names({ summary: '', missing: { kind: 'Service', name: 'db' } }, deletion));
  t.ok(names({ summary: '', missing: { kind: 'RoleBinding', name: 'web' } }, revoked(19.5, {})));
  t.notOk(names({ summary: 'Service db has no port 80' }, deletion));
});
