// An application that an operator runs: the custom resource Database, with the pods db-1 on b and db-2 on a.
import t from 'tap';
import { node } from '../../daemon/apimachinery/testing/objects.ts';
import { listingControl } from '../client/testing/listing-control.ts';
import { outlookOf } from '../losses/lost-node.ts';
import { appPod, cluster, lostNode, ownedBy, owner, withClaim } from '../losses/testing/lost-node.ts';
import { decisionsOf } from '../volumes/decisions.ts';
import { ranked } from './conclusion.ts';
import { checkObject, stateOf } from './kinds.ts';
import { thoroughFacts } from './testing/thorough-facts.ts';
import { walkFrom } from './walk.ts';

const type = { apiVersion: 'example.org/v1', kind: 'Database' };
const ofOperator = { ownerReferences: [{ ...type, name: 'db', uid: 'db', controller: true }] };
const database = (ready: string) => ({
  ...type,
  metadata: { namespace: 'default', name: 'db', uid: 'db' },
  status: { conditions: [{ type: 'Ready', status: ready }] },
});
const service = (role: string) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { namespace: 'default', name: role, ...ofOperator },
  spec: { selector: { app: 'db', role } },
});

const instance = (name: string, role: string, fields = {}, metadata: object = ofOperator) => ({
  ...appPod(fields, { labels: { app: 'db', role }, ...metadata }, name),
  apiVersion: 'v1',
  kind: 'Pod',
});
const withOtherClaim = { nodeName: 'a', volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'other' } }] };
const first = (metadata?: object) => instance('db-1', 'primary', withClaim, metadata);
const second = (metadata?: object, fields = {}) =>
  instance('db-2', 'standby', { ...withOtherClaim, ...fields }, metadata);

const causesOf = (start, held) => ranked(walkFrom(start, checkObject, thoroughFacts(held)));
const replaceInstance = /if database\/db replicates its data, its other pods have newer data than any backup/;
const restore = /balsactl volume restore/;

t.test("a lost node's pod is offered no backup while other instances may have newer data", async (t) => {
  const stepFor = (pods, more = {}) =>
    outlookOf(pods[0], lostNode(), thoroughFacts({ ...cluster, pods, ...more }))!.next;
  const ofSet = ownedBy('StatefulSet');
  const ofOtherSet = { ownerReferences: [{ ...ofSet.ownerReferences[0], name: 'other', uid: 'other' }] };
  const statefulsets = [
    owner('StatefulSet', {}, ofOperator),
    owner('StatefulSet', {}, { ...ofOperator, name: 'other' }),
  ];

  t.match(stepFor([first(), second()]), replaceInstance);
  t.notMatch(stepFor([first(), second()]), restore);
  t.match(stepFor([first(ofSet), second(ofSet)]), /if statefulset\/app replicates its data/);
  t.match(stepFor([first(ofSet), second(ofOtherSet)], { statefulsets }), replaceInstance);

  t.match(stepFor([first()]), restore, 'an only instance');
  t.match(stepFor([first(), second(ofOperator, { nodeName: 'b' })]), restore, 'all instances are on the lost node');
  t.match(stepFor([first(), second(ofOperator, { volumes: [] })]), restore, 'the other pod has no data');
  t.match(stepFor([first(), second(ofSet)]), restore, "the other pod is another application's");
});

t.test('nor is it after the removal of its node', async (t) => {
  const status = { phase: 'Pending', conditions: [{ type: 'PodScheduled', status: 'False' }] };
  const pending = { ...instance('db-1', 'primary', { ...withClaim, nodeName: undefined }), status };
  const pods = [pending, second()];
  const [{ metadata, spec }] = cluster.persistentvolumeclaims;
  const annotations = { 'pv.kubernetes.io/bind-completed': 'yes' };
  const persistentvolumeclaims = [{ metadata: { ...metadata, annotations }, spec, status: { phase: 'Bound' } }];

  const held = thoroughFacts({ ...cluster, nodes: [node('a')], pods, persistentvolumeclaims });
  const facts = thoroughFacts({}, { get: held.get.bind(held), list: (resource) => held.list(resource) ?? [] });
  const steps = walkFrom(pending, checkObject, facts).map(({ next }) => next);
  t.match(steps.join(), replaceInstance);
  t.notMatch(steps.join(), restore);

  const row = { volume: 'pvc-1', claim: 'default/data', node: 'b', status: 'Bound', isNodeGone: true };
  const [{ message }] = await decisionsOf(listingControl({ pods }) as never, [row as never], []);
  t.match(message, replaceInstance);
  t.notMatch(message, restore);
});

t.test('a custom resource leads to its failing pod first, and a change goes to the resource', async (t) => {
  const waiting = { reason: 'InvalidImageName', message: 'invalid reference format' };
  const sound = instance('db-2', 'standby');
  const containerStatuses = [{ name: sound.spec.containers[0].name, restartCount: 0, state: { waiting } }];
  const failing = { ...sound, status: { phase: 'Pending', containerStatuses } };
  const held = { nodes: cluster.nodes, pods: [instance('db-1', 'primary'), failing] };

  const causes = causesOf(database('False'), held);
  t.strictSame(
    causes.map(({ id, objects }) => `${id} ${objects[0]!.name}`),
    ['ImagePull db-2', 'Condition db'],
  );
  t.equal(causes[0]!.command.line, 'balsactl edit database.example.org/db -n default');
  t.equal(stateOf(database('False'), thoroughFacts(held)), '1 of 2 pods ready');
  t.match(causesOf(database('False'), { pods: [] }), [{ id: 'Condition', level: 'down' }]);
});

t.test('a starting pod excuses only a custom resource that has not been unready for long', async (t) => {
  const minutesAgo = (minutes: number) => new Date(Date.now() - minutes * 60_000).toISOString();
  const created = { ...ofOperator, creationTimestamp: minutesAgo(0) };
  const starting = { ...instance('db-1', 'primary', {}, created), status: { phase: 'Pending' } };
  const causesWith = (condition: object, pod: object = starting) => {
    const metadata = { ...database('False').metadata, creationTimestamp: minutesAgo(600) };
    const resource = { ...type, metadata, status: { conditions: [condition] } };
    return causesOf(resource, { nodes: cluster.nodes, pods: [pod] }).map(({ id, level }) => `${id} ${level}`);
  };
  const unready = (minutes: number) => ({ type: 'Ready', status: 'False', lastTransitionTime: minutesAgo(minutes) });
  const stalled = { type: 'Stalled', status: 'True', lastTransitionTime: minutesAgo(1) };

  t.strictSame(causesWith(unready(1)), ['Starting waiting', 'Condition waiting']);
  t.strictSame(causesWith(unready(60)), ['Condition down'], 'unready for an hour');
  t.strictSame(causesWith({ type: 'Ready', status: 'False' }), ['Condition down'], 'an old resource without a time');
  t.strictSame(causesWith(stalled), ['Condition down'], 'the operator has given up');
  t.strictSame(causesWith(unready(1), instance('db-1', 'primary')), ['Condition down'], 'no pod is starting');
});

t.test("an operator's Service without pods is not told to change its selector", async (t) => {
  const held = { nodes: cluster.nodes, pods: [instance('db-1', 'primary')], services: [service('standby')] };
  t.strictSame(causesOf(database('True'), held), [], 'an only instance has no standby');
  t.match(causesOf(service('standby'), held), [
    { id: 'NoEndpoints', level: 'will-break', command: 'balsactl why database.example.org/db -n default' },
  ]);
});

t.test('a primary that is slow to stop is a fault while its Service has no endpoint', async (t) => {
  const deletion = { deletionTimestamp: new Date(Date.now() + 600_000).toISOString(), deletionGracePeriodSeconds: 900 };
  const old = instance('db-1', 'demoted', {}, { ...ofOperator, ...deletion });
  const beside = (role: string) =>
    causesOf(database('True'), {
      nodes: cluster.nodes,
      pods: [old, instance('db-2', role)],
      services: [service('primary')],
    });

  t.match(beside('standby'), [{ id: 'Terminating', level: 'down', summary: /no ready endpoint: primary$/ }]);
  t.match(beside('primary'), [{ id: 'Terminating', level: 'waiting' }]);
});
