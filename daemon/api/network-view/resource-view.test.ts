import t from 'tap';
import { reducerOf } from '../../apimachinery/network-view/reduce.ts';
import { networkpolicies } from '../../apimachinery/types/resources.ts';
import { createLogger } from '../../lib/logger.ts';
import { until } from '../../lib/testing/eventually.ts';
import { ResourceCache } from '../watchcache/resource-cache.ts';
import { ResourceView } from './resource-view.ts';

t.test('a policy that comes, goes or selects other pods does not wait for a round', async (t) => {
  const hub = { revision: 1 };
  const cache = new ResourceCache({ handle: networkpolicies });
  let requestedRounds = 0;
  const stuckRounds = { subscribe: () => () => {}, request: () => requestedRounds++ };
  const view = new ResourceView(hub, cache, reducerOf(networkpolicies), stuckRounds, createLogger('test', 'silent'));
  let sent = 1;
  view.watch({
    connection: {},
    onRound() {
      sent = view.log.revision;
    },
    onEnd() {},
  });
  const write = (spec) => {
    const stored = { key: 'a/b', size: 1, cost: 1, borrow: () => ({ metadata: {}, spec }), withRevision: () => stored };
    cache.apply([{ key: 'a/b', revision: ++hub.revision, object: spec && stored }], 0);
  };
  for (const spec of [
    { podSelector: {} },
    { podSelector: { matchLabels: { app: 'a' } } },
    undefined,
    { podSelector: {} },
  ]) {
    write(spec);
    await until(() => sent === hub.revision);
  }
  t.equal(requestedRounds, 0);
  write({ podSelector: {}, ingress: [{}] });
  t.equal(requestedRounds, 1, 'a change of its rules does');
});
