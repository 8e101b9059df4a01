import t from 'tap';
import { Departure } from '../../../proto/generated/balsa/control/v1/nodes.ts';
import { node, pod } from '../../apimachinery/testing/objects.ts';
import {
  deployments,
  nodes,
  persistentvolumes,
  poddisruptionbudgets,
  pods,
  replicasets,
  services,
} from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { reportedVolume } from '../../volumes/replication/rules/testing/reported-volume.ts';
import { quorumCheckOfEvictions } from './eviction-quorum.ts';
import { obstaclesToLeaving, whyQuorumNeeds } from './node-obstacles.ts';

/** The servers whose names begin with "down" are not heard from. */
function storeOf(...names: string[]) {
  const members = names.map((name, id) => ({ name, id, isLearner: name === 'learner' }));
  const store = {
    questions: 0,
    store: { members: async () => members },
    membership: {
      async heardFrom(ids) {
        store.questions++;
        return new Set(ids.filter((id) => !names[id].startsWith('down')));
      },
    },
  };
  return store;
}

t.test('a server stays while the quorum needs it', async (t) => {
  const ask = (name: string, ...servers: string[]) => whyQuorumNeeds(storeOf(...servers), name, Departure.DRAIN);

  t.equal(await ask('a', 'a', 'b', 'c'), undefined);
  t.match(await ask('a', 'a', 'b', 'down'), /lose its quorum without a, .* are down: down .*node remove down\)$/);
  t.match(await ask('a', 'a', 'b', 'down', 'learner'), /lose its quorum/, 'a learner has no vote');
  t.equal(await ask('down', 'a', 'b', 'down'), undefined, 'the server that is down may go');
  t.equal(await ask('agent', 'a', 'b', 'down'), undefined);
  t.equal(await ask('a', 'a', 'b', 'c', 'd', 'down'), undefined, 'three of five are left');
  t.equal(await ask('a', 'a', 'down'), undefined, 'two servers never keep a quorum without one');

  const four = storeOf('a', 'b', 'c', 'down');
  t.match(await whyQuorumNeeds(four, 'a', Departure.RESTART), /lose its quorum/, 'two of four are no majority');
  t.equal(await whyQuorumNeeds(four, 'a', Departure.REMOVAL), undefined, 'two of three are');
});

t.test('a departure waits only for what it takes away', async (t) => {
  const departuresHeld = async (name: string, states) => {
    const client = new FakeClient();
    for (const one of ['a', 'b']) client.seed(nodes, node(one));
    client.seed(persistentvolumes, reportedVolume(states));
    const held: string[] = [];
    for (const departure of ['RESTART', 'DRAIN', 'REMOVAL'])
      if ((await obstaclesToLeaving({ client, store: storeOf('s') }, name, Departure[departure])).length > 0)
        held.push(departure);
    return held;
  };
  t.strictSame(await departuresHeld('a', { a: 'Current', b: 'Syncing' }), ['DRAIN', 'REMOVAL']);
  t.strictSame(await departuresHeld('b', { a: 'Current', b: 'Current' }), []);
  t.strictSame(await departuresHeld('b', { a: 'Unconfirmed', b: 'Current' }), ['REMOVAL']);
});

t.test('a budget is an obstacle, unless the replacement that a drain starts first keeps it', async (t) => {
  const ask = async (
    limit: object,
    fastFailover: boolean,
    disruptionsAllowed = 0,
    departure = 'DRAIN',
    expectedPods = 1,
    minutesReady: Record<string, number> = { a: 1, b: 1 },
  ) => {
    const client = new FakeClient();
    for (const [name, minutes] of Object.entries(minutesReady)) {
      const lastTransitionTime = new Date(Date.now() - minutes * 60_000).toISOString();
      client.seed(nodes, {
        ...node(name),
        status: { conditions: [{ type: 'Ready', status: 'True', lastTransitionTime }] },
      });
    }
    const metadata = { namespace: 'default', name: 'web', uid: 'web', labels: { app: 'web' } };
    const ownedBy = (kind: string) => ({
      ...metadata,
      ownerReferences: [{ apiVersion: 'apps/v1', kind, name: 'web', uid: 'web', controller: true }],
    });
    const selector = { matchLabels: metadata.labels };
    const spec = { replicas: 1, selector, template: { metadata, spec: { containers: [] } } };
    const strategy = { type: 'RollingUpdate', rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } };
    client.seed(services, { metadata, spec: { selector: metadata.labels } });
    client.seed(deployments, { metadata, spec: { ...spec, strategy } });
    client.seed(replicasets, { metadata: ownedBy('Deployment'), spec });
    const ready = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
    client.seed(pods, { ...pod('web', { nodeName: 'a' }), metadata: ownedBy('ReplicaSet'), status: ready });
    const status = { disruptionsAllowed, currentHealthy: 1, desiredHealthy: 1, expectedPods };
    client.seed(poddisruptionbudgets, { metadata, spec: { selector, ...limit }, status });
    const obstacles = await obstaclesToLeaving(
      { client, store: storeOf('s'), fastFailover },
      'a',
      Departure[departure],
    );
    return obstacles.map(({ message }) => message).join();
  };
  const held = 'PodDisruptionBudget default/web allows the eviction of none of these pods: default/web';

  t.equal(await ask({ minAvailable: 1 }, true), '');
  t.equal(await ask({ minAvailable: 1 }, false), held);
  t.equal(await ask({ maxUnavailable: 0 }, true), held);
  t.equal(await ask({ maxUnavailable: 1 }, false, 1), '');
  t.equal(await ask({ minAvailable: 1 }, false, 0, 'REBOOT'), '', 'a reboot does not wait for what will not change');
  t.equal(await ask({ minAvailable: 1 }, false, 0, 'REBOOT', 2), held);
  t.equal(await ask({ minAvailable: 1 }, false, 0, 'REBOOT', 2, { a: 1 }), '', 'nor on a single machine');
  t.equal(await ask({ minAvailable: 1 }, false, 0, 'REBOOT', 2, { a: 1, b: 60 }), '', 'nor for a pod that is broken');
});

t.test('simultaneous evictions share a check of the quorum, and a failed check refuses', async (t) => {
  const store = storeOf('a', 'b', 'c');
  const check = quorumCheckOfEvictions(store);
  t.strictSame(await Promise.all([check('a'), check('a'), check('agent')]), [undefined, undefined, undefined]);
  t.equal(store.questions, 1);

  store.membership.heardFrom = () => Promise.reject(new Error('no leader'));
  t.equal(await check('a'), 'the store cannot tell whether its quorum needs a: no leader');
});
