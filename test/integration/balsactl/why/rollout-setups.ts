import { deployment, mounting } from './manifests.ts';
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
const relabelled = { labels: { app: 'web', version: '2' } };
const noRoom = { causes: ['Unschedulable', 'RolloutStuck'], says: /beside the old pods/ };

/** Updates that wait for what they should replace. */
export const blockedRollouts: Record<string, Setup> = {
  'update-with-anti-affinity': {
    ...updated(
      { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: apart } } },
      relabelled,
    ),
    ...noRoom,
  },
  'update-with-a-host-port': {
    ...updated({ container: { ports: [{ containerPort: 80, hostPort: 8471 }] } }, relabelled),
    ...noRoom,
  },
  'update-that-fits-nowhere': {
    ...updated({}, { nodeSelector: { disk: 'none' } }),
    ...noRoom,
    says: /no node can take it\n/,
    mendedBy: 1,
  },
  'update-with-a-locked-volume': {
    ...updated(mounting({ hostPath: { path: '/data' } }), {
      simulate: { exitCode: 1, ready: false, output: 'Unable to lock ./ibdata1' },
    }),
    causes: ['CrashLoop', 'RolloutStuck'],
    says: /uses the same volume.*"Recreate"/s,
    // A simulated crash goes on without the old pod.
    mendedBy: 1,
  },
};
