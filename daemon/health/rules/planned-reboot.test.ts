import t from 'tap';
import { deviceWith, reportedVolume } from '../../volumes/replication/rules/testing/reported-volume.ts';
import { judgeObjects } from '../judge.ts';
import { listOf } from '../testing/objects.ts';
import { nodeRule } from './nodes.ts';
import { volumeRule } from './volumes.ts';

const node = (name: string, status: string, unschedulable = false) => ({
  kind: 'Node',
  metadata: { name },
  spec: { unschedulable },
  status: { conditions: [{ type: 'Ready', status }] },
});

async function plannedOf(volume, ...nodes) {
  const { problems } = await judgeObjects(listOf([volume, ...nodes]), 0, undefined, [volumeRule]);
  return problems[0].planned;
}

t.test('a volume that lacks only the copy on a cordoned node is in planned work', async (t) => {
  const volume = reportedVolume({ a: 'Current', b: 'Outdated' });
  t.equal(await plannedOf(volume, node('a', 'True'), node('b', 'Unknown', true)), 'reboot');
  t.equal(await plannedOf(volume, node('a', 'True'), node('b', 'Unknown')), undefined);
  t.equal(
    await plannedOf(volume, node('a', 'True', true), node('b', 'Unknown')),
    undefined,
    'the other node has failed',
  );
  t.equal(await plannedOf(volume, node('a', 'Unknown', true), node('b', 'True')), undefined, 'it cannot be used');
});

t.test('a volume whose writes wait is in a switch if one of its nodes is cordoned', async (t) => {
  const volume = reportedVolume({ a: 'Current', b: 'Current' }, { a: deviceWith({ isSuspended: true }) });
  t.equal(await plannedOf(volume, node('a', 'True', true), node('b', 'True')), 'switch');
  t.equal(await plannedOf(volume, node('a', 'True'), node('b', 'Unknown', true)), 'switch');
  t.equal(await plannedOf(volume, node('a', 'True'), node('b', 'True')), undefined);
});

t.test("the primary's cordon excuses a broken link only for as long as a switch takes", async (t) => {
  const volume = reportedVolume({ a: 'Current', b: 'Outdated' });
  t.equal(await plannedOf(volume, node('a', 'True', true), node('b', 'True')), 'switch');
  t.equal(await plannedOf(volume, node('a', 'True'), node('b', 'True', true)), 'reboot');
});

t.test("a cordon does not excuse the failure of the standby's disk", async (t) => {
  for (const report of [deviceWith({ disk: 'Diskless' }), { isDiskHung: true }, { isStalled: true }]) {
    const volume = reportedVolume({ a: 'Current', b: 'Outdated' }, { b: report });
    t.equal(await plannedOf(volume, node('a', 'True'), node('b', 'True', true)), undefined, JSON.stringify(report));
  }
});

t.test('a cordoned server that does not answer is in planned work', async (t) => {
  const planned = (unschedulable: boolean) => {
    const reply = { members: [{ id: 1n, name: 'a' }], nodes: [{ name: 'a', ready: false, unschedulable }] };
    return nodeRule.judge({ now: 0, reply, answers: new Map() })[0].planned;
  };
  t.strictSame([planned(true), planned(false)], ['reboot', undefined]);
});
