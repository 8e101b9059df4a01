import t from 'tap';
import { checkPod } from './pod.ts';

function adviceWith(status: object) {
  const metadata = { name: 'db', namespace: 'shop', deletionTimestamp: '2026-01-01T00:00:00Z' };
  const pod = { metadata, spec: { nodeName: 'gone', containers: [] }, status };
  return [checkPod(pod as never, { facts: { get: () => null } } as never)].flat()[0]?.next;
}

t.test('only a pod that never started is told to correct the name of its missing node', async (t) => {
  t.match(adviceWith({}), /correct spec.nodeName/);
  t.match(adviceWith({ startTime: '2026-01-01T00:00:00Z' }), /the node was removed/);
});
