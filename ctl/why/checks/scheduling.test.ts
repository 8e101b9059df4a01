import t from 'tap';
import { localPathObject } from '../../../daemon/volumes/directories/rules/volume.ts';
import { checkScheduling } from './scheduling.ts';

const node = (name: string, taint?: string) => ({
  metadata: { name, labels: { 'kubernetes.io/hostname': name } },
  spec: { taints: taint ? [{ key: `node.kubernetes.io/${taint}`, effect: 'NoSchedule' }] : [] },
  status: { allocatable: { pods: '110', cpu: '1', memory: '1Gi' } },
});
const pod = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'db', namespace: 'shop', uid: 'db' },
  spec: {
    schedulerName: 'default-scheduler',
    containers: [{ name: 'db' }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
  },
  status: { conditions: [{ type: 'PodScheduled', status: 'False' }] },
};
const claim = {
  metadata: { name: 'data', namespace: 'shop', annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } },
  spec: { volumeName: 'pvc-1', accessModes: ['ReadWriteOnce'] },
  status: { phase: 'Bound' },
};
const volume = localPathObject({ volume: 'pvc-1', node: 'b', path: '/v/pvc-1_shop_data' }, {});

function findingWith(...nodes: object[]) {
  const held = { nodes, persistentvolumeclaims: [claim], persistentvolumes: [volume] };
  const facts = { thorough: true, list: ({ resource }) => held[resource] ?? [], get: () => undefined };
  return checkScheduling(pod as never, { facts, follow: () => [] } as never)[0];
}

t.test("the advice for a pod with a local volume is about the volume's node", async (t) => {
  t.match(findingWith(node('a'), node('b', 'disk-pressure')), { command: 'balsactl why node/b' });
  t.match(findingWith(node('a')), { next: /volume restore --from-node b / });
});
