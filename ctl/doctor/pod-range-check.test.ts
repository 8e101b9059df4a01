import t from 'tap';
import { judgePodRange } from './pod-range-check.ts';

const verdictOf = (podIP?: string, hostNetwork = false) =>
  judgePodRange(
    [{ metadata: { namespace: 'shop', name: 'web' }, spec: { hostNetwork }, status: { podIP } }],
    ['10.244.0.0/16', 'fd00:244::/56'],
  ).verdict;

t.test('only an address of the pod network counts as outside the range', async (t) => {
  t.equal(verdictOf('192.168.3.4'), 'warning');
  t.equal(verdictOf('10.244.3.4'), 'ok');
  t.equal(verdictOf('fd00:244::4'), 'ok');
  t.equal(verdictOf('192.168.3.4', true), 'ok', "a pod on the host's network");
  t.equal(verdictOf(), 'ok', 'a pod without an address');
});
