import t from 'tap';
import { node } from '../../daemon/apimachinery/testing/objects.ts';
import { reportedVolume } from '../../daemon/volumes/replication/rules/testing/reported-volume.ts';
import { appPod, cluster, ownedBy, withClaim } from '../losses/testing/lost-node.ts';
import { thoroughFacts } from '../why/testing/thorough-facts.ts';
import { lossesOn, quorumLoss } from './loss-report.ts';

const usual = { fastFailover: true, onlyImages: ['docker.io/library/own:latest'], losesQuorum: false };
const losses = (objects, circumstances = {}) =>
  lossesOn(node('b'), thoroughFacts({ ...cluster, ...objects }), { ...usual, ...circumstances });
const reasons = (...pods) =>
  losses({ pods })
    .pods.map(({ reason }) => reason)
    .join();

t.test('pods that fit one by one are counted together', async (t) => {
  const pods = ['one', 'two'].map((name) => appPod({ requests: { cpu: '3' } }, {}, name));
  t.equal(reasons(...pods), 'NoCapacity,FastFailover');
  t.match(losses({ pods }).pods[0].message, 'a: not enough cpu: the pod requests 3, and 1 of 4 is free');
});

t.test('each reason for staying down is named', async (t) => {
  const topologyKey = 'kubernetes.io/hostname';
  const spread = {
    topologyKey,
    maxSkew: 1,
    whenUnsatisfiable: 'DoNotSchedule',
    labelSelector: { matchLabels: { app: 'app' } },
  };
  const pods = [appPod({ topologySpreadConstraints: [spread] }), appPod({ nodeName: 'a' }, {}, 'other')];
  t.match(losses({ pods }).pods, [{ reason: 'NoMatchingNode', readyElsewhere: 1 }]);
  t.equal(reasons(appPod({ nodeSelector: { [topologyKey]: 'b' } })), 'NoMatchingNode');
  t.equal(reasons(appPod({ image: 'own' })), 'OnlyImage');
  t.equal(reasons(appPod({ image: 'own' }, ownedBy('StatefulSet'))), 'OnlyImage');
  t.equal(reasons(appPod(withClaim)), 'LocalVolume');
  t.equal(reasons(appPod({}, { ownerReferences: [] })), 'NoController');
  t.match(losses({}, { losesQuorum: true }).pods, [{ reason: 'Quorum', returns: 'never' }]);
});

t.test('an ephemeral volume loses its files, but does not hold its pod', async (t) => {
  const pods = [appPod({ volumes: [{ name: 'scratch', ephemeral: {} }] })];
  t.match(losses({ pods }), { pods: [{ returns: 'soon' }], warnings: [{ reason: 'TemporaryFiles' }] });
});

t.test('only a budget that allows no eviction is named', async (t) => {
  const warnings = (disruptionsAllowed) => {
    const budget = {
      metadata: { namespace: 'default', name: 'app' },
      spec: { selector: {} },
      status: { disruptionsAllowed },
    };
    return losses({ poddisruptionbudgets: [budget] }).warnings.map(({ reason }) => reason);
  };
  t.strictSame([warnings(0), warnings(1)], [['DisruptionBudget'], []]);
});

t.test('the quorum counts the voters that answer', async (t) => {
  const members = ['a', 'b', 'c', 'd'].map((name, id) => ({ name, id, isLearner: name === 'd' }));
  const isLost = (name, answering, store = {}) => quorumLoss(name, { members, store }, answering).length > 0;
  t.equal(isLost('a', [0, 1, 2]), false);
  t.equal(isLost('a', [0, 1, 3]), true);
  t.equal(isLost('c', [0, 1]), false);
  t.equal(isLost('a', [0, 1], { isExternal: true }), false);
});

t.test("a pod with a replicated volume needs a current copy, and room on that copy's node", async (t) => {
  const [claim] = cluster.persistentvolumeclaims;
  const metadata = { ...claim.metadata, annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } };
  const lossesWith = (a, ...others) =>
    losses({
      nodes: ['a', 'b', 'c'].map((name) => node(name)),
      pods: [appPod({ ...withClaim, requests: { cpu: '3' } }, ownedBy('StatefulSet')), ...others],
      persistentvolumeclaims: [{ ...claim, metadata }],
      persistentvolumes: [reportedVolume({ b: 'Current', a })],
    });
  t.match(lossesWith('Current'), { pods: [{ returns: 'soon' }], warnings: [{ reason: 'ReplicatedVolume' }] });
  t.match(lossesWith('Syncing'), { pods: [{ returns: 'never' }], warnings: [{ reason: 'LocalVolume' }] });
  const large = appPod({ nodeName: 'a', requests: { cpu: '3' } }, {}, 'large');
  t.match(lossesWith('Current', large).pods, [{ reason: 'NoCapacity' }]);
});
