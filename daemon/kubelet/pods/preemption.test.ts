import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { shortagesFor } from './admission.ts';
import { podsToPreempt } from './preemption.ts';

const room = { pods: '110', cpu: '4', memory: '8Gi' };

function podWithRequests(name: string, requests: Record<string, string>, { priority = 0, limited = false } = {}): Pod {
  const resources = { requests, ...(limited ? { limits: requests } : {}) };
  return pod(name, { priority, containers: [{ name: 'c', image: 'i', resources }] });
}

const namesFor = (wanted: Pod, others: readonly Pod[]): string[] | undefined =>
  podsToPreempt(wanted, others, shortagesFor(wanted, others, room))?.map(({ metadata }) => metadata.name ?? '');

t.test('as few pods go as make room, those that were promised least first', async (t) => {
  const critical = podWithRequests('critical', { cpu: '1' }, { priority: 2_000_000_000 });
  const [one, half] = [
    { cpu: '1', memory: '1Gi' },
    { cpu: '500m', memory: '1Gi' },
  ];
  const guaranteed = podWithRequests('guaranteed', { cpu: '2', memory: '1Gi' }, { limited: true });
  const others = [
    guaranteed,
    podWithRequests('half', half),
    podWithRequests('other-half', half),
    podWithRequests('one', one),
  ];
  t.same(namesFor(critical, others), ['one']);
  t.same(namesFor(podWithRequests('plain', { cpu: '1' }), others), undefined);
  const equal = { priority: 2_000_000_000 };
  t.same(namesFor(critical, [podWithRequests('as-critical', { cpu: '4' }, equal)]), undefined);
  t.same(namesFor(critical, [guaranteed, podWithRequests('x', { cpu: '2' }, equal)]), ['guaranteed']);
});
