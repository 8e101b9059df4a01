import t from 'tap';
import { node } from '../../daemon/apimachinery/testing/objects.ts';
import { deviceWith, reportedVolume } from '../../daemon/volumes/replication/rules/testing/reported-volume.ts';
import { conclude } from '../why/conclusion.ts';
import { HeldFacts } from '../why/held-facts.ts';
import { unhealthyObjects } from '../why/index.ts';
import { checkObject } from '../why/kinds.ts';
import { thoroughFacts } from '../why/testing/thorough-facts.ts';
import { walkFrom } from '../why/walk.ts';
import { outlookOf, outOfServiceTaint } from './lost-node.ts';
import { appPod, cluster, lostNode, ownedBy, owner, unreachable, withClaim } from './testing/lost-node.ts';
import { checkReplication } from './volume-findings.ts';

const aMinuteAgo = new Date(0).toISOString();
const tainted = lostNode('MachineUnreachable', 'Unknown', { ...unreachable, timeAdded: aMinuteAgo });
const outOfService = lostNode('MachineUnreachable', 'Unknown', outOfServiceTaint);
const deleted = { deletionTimestamp: aMinuteAgo };
const ofSet = ownedBy('StatefulSet');
const jobPod = appPod({}, ownedBy('Job'));

function say({ pod = appPod(), on = tainted, fastFailover = true, ...objects }): string {
  const outlook = outlookOf(pod, on, new HeldFacts({ ...cluster, ...objects }, 60_000), fastFailover);
  return outlook ? `${outlook.returns}: ${outlook.message}. ${outlook.next ?? ''}` : 'nothing';
}

t.test('each kind of pod is told when it moves, or what moves it', async (t) => {
  const release = /^never.*machine is off, or the pod runs twice.*kubectl taint node b \S+out-of-service/;
  const conditions = [{ type: 'ReplacementRequested', status: 'True', reason: 'NodeLost' }];
  const disk = { metadata: { name: 'pvc-1' }, spec: { csi: { volumeHandle: '1' } } };

  t.match(say({ on: node('b') }), /^soon: is replaced within seconds/);
  t.match(say({ pod: { ...appPod(), status: { conditions } } }), /^soon: is being replaced/);
  t.match(say({ on: lostNode('DaemonSilent') }), /^soon: is replaced once the node is NotReady/);
  t.match(say({ fastFailover: null }), /^late: is replaced in about 4m.*if that setting is off/);
  t.match(say({ fastFailover: false, on: lostNode() }), /5m after the node turns NotReady.*set fast-failover=true/);
  t.match(say({ on: lostNode('ManyNodesUnreachable', 'Unknown') }), /5m at the earliest.*many nodes/);
  t.match(say({ deployments: [owner('Deployment', { strategy: { type: 'Recreate' } })] }), /about 4m.*Recreate.*twice/);
  const onShare = { volumes: [{ name: 'data', nfs: {} }], container: { volumeMounts: [{ name: 'data' }] } };
  t.match(say({ pod: appPod(onShare), on: node('b') }), /^never.*only replica that writes to a persistent volume/);
  t.match(
    say({ pod: appPod(onShare), deployments: [owner('Deployment', { strategy: { type: 'Recreate' } })] }),
    release,
  );
  t.match(say({ services: [] }), /^late.*only replica without a Service/);
  t.match(say({ pod: appPod({ schedulerName: 'other' }), on: lostNode() }), /once the node is NotReady/);
  const local = {
    metadata: { namespace: 'default' },
    spec: { selector: { app: 'app' }, externalTrafficPolicy: 'Local' },
  };
  t.match(say({ services: [local] }), /^late.*clients reach at its node's address/);
  t.match(say({ pod: jobPod }), /about 4m.*a Job/);
  t.match(say({ pod: jobPod, jobs: [owner('Job', { podReplacementPolicy: 'Failed' })] }), release);
  t.match(say({ pod: appPod({ tolerations: [{ ...unreachable, tolerationSeconds: 600 }] }) }), /9m.*own toleration/);
  t.match(say({ pod: appPod({ tolerations: [unreachable] }) }), release);
  t.match(say({ pod: appPod({ tolerations: [{ operator: 'Exists' }] }) }), /^never.*node remove b/);
  t.match(say({ pod: appPod({}, ofSet) }), release);
  t.match(say({ pod: appPod({ volumes: [{ name: 'data', hostPath: {} }] }, ofSet) }), /lacks the files/);
  t.match(say({ pod: appPod({}, { ...ofSet, ...deleted }) }), release);
  t.match(say({ pod: appPod({}, { ...ofSet, ...deleted }), on: outOfService }), /^soon: is released/);
  t.match(say({ pod: appPod({}, deleted) }), /^soon: stays Terminating/);
  t.match(say({ pod: appPod(withClaim, ofSet) }), /^never.*restore --from-node b.*loses what was written/);
  t.match(say({ pod: appPod(withClaim), persistentvolumes: [disk] }), release);
  t.match(say({ pod: appPod(withClaim), persistentvolumes: undefined }), /^unknown/);
  t.match(say({ pod: appPod({}, { ownerReferences: [] }) }), /^never: has no controller/);
  t.equal(say({ pod: appPod({}, ownedBy('DaemonSet')) }), 'nothing');
});

t.test('while the machine answers, no advice starts a second writer', async (t) => {
  for (const pod of [appPod(withClaim), appPod({}, ofSet), jobPod])
    t.match(say({ pod, on: lostNode('DaemonSilent') }), /\. start balsad on b; [^;]*ask again$/);
});

t.test("the console's survey counts no pod of a lost node as ready", async (t) => {
  const found = unhealthyObjects({ ...cluster, nodes: [lostNode()] });
  t.match(found, [
    { state: 'NotAnswering' },
    { state: '0 of 1 pod ready', causes: [{ id: 'NodeNotReady' }, { id: 'Failover' }] },
  ]);
});

t.test('why does not tell a pending pod to tolerate a dead node', async (t) => {
  const stepsFor = (fields, dead) => {
    const status = { phase: 'Pending', conditions: [{ type: 'PodScheduled', status: 'False' }] };
    const pod = { ...appPod({ ...fields, nodeName: undefined }, ofSet), status };
    const held = thoroughFacts({ ...cluster, nodes: [dead], pods: [pod] });
    const facts = thoroughFacts({}, { get: held.get.bind(held), list: (resource) => held.list(resource) ?? [] });
    return walkFrom(pod, checkObject, facts)
      .map(({ next }) => next)
      .join();
  };
  t.match(stepsFor(withClaim, outOfService), /restore --from-node b/);
  for (const dead of [outOfService, lostNode('MachineUnreachable', 'Unknown', { key: 'gpu', effect: 'NoSchedule' })])
    t.match(stepsFor({}, dead), /find out what the node lacks$/);
});

t.test('a pod follows its replicated volume, and is offered no backup', async (t) => {
  const sayWith = (a, fields = {}, on = tainted) =>
    say({
      pod: appPod({ ...withClaim, ...fields }, ofSet),
      on,
      nodes: [node('a'), on],
      persistentvolumes: [reportedVolume({ b: 'Current', a })],
    });
  t.equal(sayWith('Current'), 'soon: moves by itself to the copy of its data on a. ');
  t.match(sayWith('Current', {}, lostNode('DaemonSilent')), /^late.*start balsad on b$/);
  t.match(sayWith('Current', { nodeSelector: { disk: 'fast' } }), /^never.*node selector.*bring the node back$/);
  t.match(sayWith('Outdated'), /^never.*bring b back.*use-copy data -n default --node a, which loses/);
});

const both = { b: 'Current', a: 'Current' } as const;
const suspended = { b: deviceWith({ isSuspended: true }) };

t.test('why warns of a volume with one copy, and blames one that waits', async (t) => {
  const [{ metadata, spec }] = cluster.persistentvolumeclaims;
  const persistentvolumeclaims = [
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec, status: { phase: 'Bound' } },
  ];
  const causesOf = (pod, states, reports = {}) => {
    const facts = thoroughFacts({
      ...cluster,
      persistentvolumeclaims,
      persistentvolumes: [reportedVolume(states, reports)],
    });
    return walkFrom(pod, checkObject, facts).map(({ id, level }) => `${id} ${level}`);
  };
  const pending = { ...appPod(withClaim), status: { phase: 'Pending', startTime: new Date().toISOString() } };
  t.strictSame(causesOf(appPod(withClaim), { b: 'Current', a: 'Current' }), []);
  t.strictSame(causesOf(appPod(withClaim), { b: 'Current' }), ['VolumeReplication will-break']);
  t.strictSame(causesOf(appPod(withClaim), both, suspended), ['VolumeReplication will-break'], 'it is paused');
  t.strictSame(causesOf(pending, { b: 'Current' }), ['Starting waiting']);
  t.strictSame(causesOf(pending, { b: 'Disputed' }), ['VolumeReplication down']);
});

t.test('a volume whose second copy catches up is a wait that warns', async (t) => {
  const volume = reportedVolume({ b: 'Current', a: 'Outdated' }, { b: deviceWith({ connection: 'Syncing' }) });
  const causes = walkFrom(volume, checkReplication, thoroughFacts(cluster));
  const answer = conclude(
    { object: { name: 'data' }, state: '', causes, checked: [], notChecked: [] },
    causes[0],
    false,
  );
  t.match(answer, { verdict: 'progressing', causes: [{ id: 'VolumeReplication', severity: 'waiting', warns: true }] });
});
