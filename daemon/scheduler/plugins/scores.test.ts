import t from 'tap';
import { LabelMatcher } from '../../apimachinery/label-selector.ts';
import { node, type PodFields, pod } from '../../apimachinery/testing/objects.ts';
import type { Node, Pod, Service } from '../../apimachinery/types/core-v1.ts';
import { IndexedCache } from '../../client/indexed-cache.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { staticInformer } from '../../client/testing/static-informer.ts';
import type { Cycle, SchedulerPlugin } from '../plugin.ts';
import { podInfoOf } from '../pod-info.ts';
import { SchedulerCache } from '../scheduler-cache.ts';
import { schedulerListers } from '../scheduler-listers.ts';
import { imageLocality } from './image-locality.ts';
import { interPodAffinity } from './inter-pod-affinity.ts';
import { nodeAffinity } from './node-affinity.ts';
import { nodeResourcesBalancedAllocation, nodeResourcesFit } from './node-resources-fit.ts';
import { podTopologySpread } from './pod-topology-spread.ts';
import { taintToleration } from './taint-toleration.ts';

const services = new IndexedCache<Service>();
services.set('x/web', { metadata: { name: 'web', namespace: 'x' }, spec: { selector: { app: 'web' } } });

function scoredPod(name: string, spec: PodFields = {}, labels: Record<string, string> = {}): Pod {
  return pod(name, spec, { namespace: 'x', uid: name, labels });
}

/** The plugin's rating of each node, in order; undefined when it has nothing to say. */
function ratings(plugin: SchedulerPlugin, wanting: Pod, nodes: readonly Node[], placed: readonly Pod[] = []) {
  const cache = new SchedulerCache();
  for (const each of nodes) {
    cache.setNode(each);
  }
  for (const each of placed) {
    cache.setPod(each);
  }
  const cycle: Cycle = {
    pod: podInfoOf(wanting),
    cache,
    client: new FakeClient(),
    listers: { ...schedulerListers({ informer: () => staticInformer() }), services: staticInformer(services) },
  };
  const infos = nodes.map(({ metadata }) => cache.node(metadata.name ?? '')!);
  const scorer = plugin.scorerFor?.(cycle, infos);
  if (scorer === undefined) {
    return undefined;
  }
  const scores = Float64Array.from(infos, (info) => scorer.score(info));
  scorer.normalize?.(scores, infos);
  return [...scores];
}

t.test('emptier and evenly used nodes', async (t) => {
  const nodes = ['4', '6'].map((cpu, index) => node(`n${index + 1}`, { capacity: { cpu, memory: '10k' } }));
  const wanting = scoredPod('p', { requests: { cpu: '3', memory: '5k' } });
  t.same(ratings(nodeResourcesFit, wanting, nodes), [37, 50]);
  t.same(ratings(nodeResourcesBalancedAllocation, wanting, nodes), [68, 75]);
  t.same(ratings(nodeResourcesBalancedAllocation, scoredPod('p'), nodes), undefined, 'no requests, no balance');
  const busy = scoredPod('b', { requests: { cpu: '2', memory: '5k' }, nodeName: 'n1' });
  t.same(ratings(nodeResourcesFit, wanting, nodes, [busy]), [0, 50]);
  const lopsided = scoredPod('l', { requests: { memory: '5k' }, nodeName: 'n1' });
  const computing = scoredPod('p', { requests: { cpu: '1' } });
  t.same(ratings(nodeResourcesBalancedAllocation, computing, nodes, [lopsided]), [81, 70], 'it evens out n1');
});

t.test('preferred node affinity', async (t) => {
  const preferred = (weight: number, value: string) => ({
    weight,
    preference: { matchExpressions: [{ key: 'disk', operator: 'In', values: [value] }] },
  });
  const affinity = {
    nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [preferred(4, 'ssd'), preferred(1, 'hdd')] },
  };
  const nodes = [node('n1', { labels: { disk: 'ssd' } }), node('n2', { labels: { disk: 'hdd' } }), node('n3')];
  t.same(ratings(nodeAffinity, scoredPod('p', { affinity }), nodes), [100, 25, 0]);
  t.same(ratings(nodeAffinity, scoredPod('p'), nodes), undefined);
});

t.test('taints that ask to be avoided', async (t) => {
  const tainted = (name: string, count: number) =>
    node(name, { taints: Array.from({ length: count }, (_, i) => ({ key: `k${i}`, effect: 'PreferNoSchedule' })) });
  const nodes = [tainted('n0', 0), tainted('n1', 1), tainted('n2', 2)];
  t.same(ratings(taintToleration, scoredPod('p'), nodes), [100, 50, 0]);
  t.same(ratings(taintToleration, scoredPod('p', { tolerations: [{ operator: 'Exists' }] }), nodes), [100, 100, 100]);
});

t.test('images', async (t) => {
  const mib = 1024 * 1024;
  const having = (name: string, sizeBytes: number) => ({
    ...node(name),
    status: { images: [{ names: ['example.com/app:latest'], sizeBytes }] },
  });
  const wanting = scoredPod('p', { containers: [{ name: 'c', image: 'example.com/app' }] });
  t.same(ratings(imageLocality, wanting, [having('n1', 250 * mib), node('n2')]), [10, 0]);
  t.same(ratings(imageLocality, wanting, [having('n1', 4000 * mib), having('n2', 10 * mib)]), [100, 0]);
  t.same(ratings(imageLocality, wanting, [node('n1')]), undefined);
  const mounting = scoredPod('p', { volumes: [{ name: 'v', image: { reference: 'example.com/app' } }] });
  t.same(ratings(imageLocality, mounting, [having('n1', 1000 * mib)]), [49], 'a volume is one of its two images');
});

t.test('pods of a service spread over nodes and zones by default', async (t) => {
  const zoned = (name: string, zone: string) => node(name, { labels: { 'topology.kubernetes.io/zone': zone } });
  const nodes = [zoned('a1', 'a'), zoned('a2', 'a'), zoned('b1', 'b')];
  const web = (name: string, nodeName: string) => scoredPod(name, { nodeName }, { app: 'web' });
  const scores = ratings(podTopologySpread, scoredPod('p', {}, { app: 'web' }), nodes, [web('w1', 'a1')])!;
  t.ok(scores[2]! > scores[1]! && scores[1]! > scores[0]!, scores.join());
  t.equal(scores[2], 100);
  t.same(ratings(podTopologySpread, scoredPod('p', {}, { app: 'other' }), nodes), undefined);
});

t.test('default spreading looks at neither the Services nor the pods of other apps', async (t) => {
  const others = Array.from({ length: 50 }, (_, i) => `other-${i}`);
  for (const name of others)
    services.set(`x/${name}`, { metadata: { name, namespace: 'x' }, spec: { selector: { app: name } } });
  t.teardown(() => {
    for (const name of others) services.delete(`x/${name}`);
  });
  const placed = [...others, 'web'].map((app) => scoredPod(app, { nodeName: 'n1' }, { app }));
  const matches = t.capture(LabelMatcher.prototype, 'matches', LabelMatcher.prototype.matches);
  const [taken, free] = ratings(
    podTopologySpread,
    scoredPod('p', {}, { app: 'web' }),
    [node('n1'), node('n2')],
    placed,
  )!;
  t.ok(free! > taken!);
  t.ok(matches().length < 10);
});

t.test('a soft constraint leaves out nodes without the label', async (t) => {
  const constraint = {
    maxSkew: 1,
    topologyKey: 'rack',
    whenUnsatisfiable: 'ScheduleAnyway',
    labelSelector: { matchLabels: { app: 'web' } },
  };
  const nodes = [node('n1', { labels: { rack: '1' } }), node('n2', { labels: { rack: '2' } }), node('n3')];
  const there = scoredPod('w', { nodeName: 'n1' }, { app: 'web' });
  const wanting = scoredPod('p', { topologySpreadConstraints: [constraint] }, { app: 'web' });
  t.same(ratings(podTopologySpread, wanting, nodes, [there]), [0, 100, 0]);
});

t.test('pods that want each other near or far', async (t) => {
  const weighted = (weight: number) => ({
    weight,
    podAffinityTerm: { labelSelector: { matchLabels: { app: 'web' } }, topologyKey: 'kubernetes.io/hostname' },
  });
  const near = { podAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [weighted(10)] } };
  const far = { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [weighted(10)] } };
  const must = { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [weighted(0).podAffinityTerm] } };
  const nodes = [node('n1'), node('n2')];
  const web = scoredPod('w', { nodeName: 'n1' }, { app: 'web' });
  t.same(ratings(interPodAffinity, scoredPod('p', { affinity: near }), nodes, [web]), [100, 0]);
  t.same(ratings(interPodAffinity, scoredPod('p', { affinity: far }), nodes, [web]), [0, 100]);
  const fond = scoredPod('f', { nodeName: 'n2', affinity: must });
  t.same(
    ratings(interPodAffinity, scoredPod('p', {}, { app: 'web' }), nodes, [fond]),
    [0, 100],
    'who is there wants it near',
  );
  t.same(ratings(interPodAffinity, scoredPod('p'), nodes, [web]), undefined);
});
