import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { mayIsolate } from '../../apimachinery/network-view/reduce.ts';
import { networkpolicies } from '../../apimachinery/types/resources.ts';
import { createLogger } from '../../lib/logger.ts';
import { Publisher } from './publisher.ts';

t.test('2,000 nodes get a round each second, and at once for a policy that may isolate pods', async (t) => {
  const pauses = [];
  const timers = mock.method(globalThis, 'setTimeout', (end, ms) => ({ unref: () => pauses.push({ end, ms }) }));
  t.teardown(() => timers.mock.restore());
  const publisher = new Publisher(createLogger('test', 'silent'));
  let sent = 0;
  for (let connection = 0; connection < 4000; connection++) publisher.subscribe({}, () => sent++);
  const view = { logPending: async () => {} };
  const roundsAfter = async (action) => {
    action();
    for (let turn = 0; turn < 50; turn++) await nextTurn();
    return sent / 4000;
  };
  const policy = (app, ingress) => ({ spec: { podSelector: { matchLabels: { app } }, ingress } });
  const change = (before, after) => () => publisher.request(view, mayIsolate(networkpolicies, before, after));

  t.equal(await roundsAfter(() => publisher.request(view)), 1, 'the first change after a quiet time');
  t.equal(await roundsAfter(change(policy('a'), policy('a', [{}]))), 1, 'other rules wait');
  t.equal(pauses[0].ms, 1000);
  t.equal(await roundsAfter(pauses[0].end), 2);
  t.equal(await roundsAfter(change(undefined, policy('a'))), 3, 'a new policy');
  t.equal(await roundsAfter(change(policy('a'), policy('b'))), 4, 'other pods');
  t.equal(await roundsAfter(change(policy('b'), undefined)), 4, 'a deletion waits');
});
