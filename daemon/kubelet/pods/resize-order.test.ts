import t from 'tap';
import { resizeProblemInTurn } from './resize-order.ts';

function resize(resizeDeferredAt, { priority = 0, preemptionPolicy, isGuaranteed = false, cpu = '1300m' } = {}) {
  const podWith = (cpu) => {
    const requests = { cpu, memory: '1Mi' };
    const resources = { requests, ...(isGuaranteed && { limits: requests }) };
    return { metadata: {}, spec: { priority, preemptionPolicy, containers: [{ name: 'main', resources }] } };
  };
  return { pod: podWith('100m'), wanted: podWith(cpu), resizeDeferredAt };
}
const node = { cpu: '2', memory: '1Gi', pods: '10' };
const granted = (...all) =>
  all.map((one, index) => resizeProblemInTurn(one, all.toSpliced(index, 1), node) === undefined);

t.test('of the resizes that compete, the first in order is granted', async (t) => {
  t.strictSame(granted(resize(1), resize(2, { isGuaranteed: true }), resize(3, { priority: 1 })), [false, false, true]);
  t.strictSame(granted(resize(1), resize(2, { isGuaranteed: true })), [false, true]);
  t.strictSame(granted(resize(1, { isGuaranteed: true, preemptionPolicy: 'Never' }), resize(2)), [false, true]);
  t.strictSame(granted(resize(undefined), resize(2), resize(1)), [false, false, true]);
  t.strictSame(granted(resize(1, { cpu: '1950m' }), resize(2)), [false, true], 'one that does not fit blocks none');
});
