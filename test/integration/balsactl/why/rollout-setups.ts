import { cronJob, deployment, job, mounting, statefulSet } from '../../../harness/manifests.ts';
import type { Setup } from './setups.ts';

/** A Deployment on one node, which gets `change` once it is available. */
function updated(options: object, change: object): Pick<Setup, 'ask' | 'objects' | 'next'> {
  const base = { nodeSelector: { disk: 'hdd' }, ...options };
  return {
    ask: 'deployment/web',
    objects: [deployment('web', base)],
    async next({ waitFor, apply }) {
      await waitFor('deployment/web', ({ status }) => status?.availableReplicas === 1);
      await apply(deployment('web', { ...base, ...change }));
    },
  };
}

const apart = [{ topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'web' } } }];
/** Otherwise an only replica with a host port stops before its successor starts. */
const mayRunTwice = { 'balsa.io/fast-failover': 'true' };
const relabelled = { labels: { app: 'web', version: '2' } };
const unpullable = { container: { image: 'registry.example/web:2' }, simulate: { pullError: 'not found' } };
const noRoom = { causes: ['Unschedulable', 'RolloutStuck'], says: /beside the old pods/ };

/** Updates that wait for what they should replace. */
export const blockedRollouts: Record<string, Setup> = {
  'corrected-stateful-set': {
    ask: 'statefulset/db',
    objects: [statefulSet('db', unpullable)],
    async next({ waitFor, apply }) {
      await waitFor('pod/db-0', () => true);
      await apply(statefulSet('db'));
    },
    causes: ['RolloutStuck'],
    says: /db-0 fails with an earlier template/,
  },
  'corrected-cron-job': {
    ask: 'cronjob/report',
    objects: [cronJob('report', { concurrencyPolicy: 'Forbid', schedule: '0 0 29 2 *' })],
    async next({ waitFor, apply }) {
      const { apiVersion, kind, metadata } = await waitFor('cronjob/report', () => true);
      const ownerReferences = [{ apiVersion, kind, name: 'report', uid: metadata.uid, controller: true }];
      await apply({ ...job('old', unpullable), metadata: { name: 'old', ownerReferences } });
    },
    causes: ['JobStuck'],
    says: /old is stuck with an earlier template, and concurrencyPolicy Forbid/,
  },
  'update-with-anti-affinity': {
    ...updated(
      { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: apart } } },
      relabelled,
    ),
    ...noRoom,
  },
  'update-with-a-host-port': {
    ...updated({ container: { ports: [{ containerPort: 80, hostPort: 8471 }] }, annotated: mayRunTwice }, relabelled),
    ...noRoom,
  },
  'update-that-fits-nowhere': {
    ...updated({}, { nodeSelector: { disk: 'none' } }),
    ...noRoom,
    says: /no node can take it\n/,
    mendedBy: 1,
  },
  'update-with-a-locked-volume': {
    ...updated(
      { ...mounting({ hostPath: { path: '/data' } }), annotated: { 'balsa.io/fast-failover': 'true' } },
      {
        simulate: { exitCode: 1, ready: false, output: 'Unable to lock ./ibdata1' },
      },
    ),
    causes: ['CrashLoop', 'RolloutStuck'],
    says: /uses the same volume.*"Recreate"/s,
    // A simulated crash goes on without the old pod.
    mendedBy: 1,
  },
};
