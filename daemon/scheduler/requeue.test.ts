import * as fc from 'fast-check';
import t from 'tap';
import { Random } from '../../test/rigs/simulation/random.ts';
import { node } from '../apimachinery/testing/objects.ts';
import { namespaces, nodes, pods } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { defaultPlugins } from './plugins.ts';
import { namespaceNames, randomLabels, randomNode, randomPod, randomRequests } from './testing/random-objects.ts';
import { startTestScheduler } from './testing/test-scheduler.ts';

/** Makes one change to the cluster, and returns its name. */
async function change(client: FakeClient, random: Random, step: number): Promise<string> {
  const onePod = random.pick((await client.list(pods)).items);
  const oneNode = random.pick((await client.list(nodes)).items);
  const other = node(`n${step + 3}`, randomNode(random));
  const patch = (resource, { metadata }, body) =>
    client.patch(resource, metadata, body, { type: 'merge', ...(body.status && { subresource: 'status' }) });
  const changes = {
    addPod: () => client.create(pods, randomPod(random, `late${step}`, { priority: random.below(4) })),
    addNode: () => client.create(nodes, other),
    labelNamespace: () =>
      patch(namespaces, { metadata: { name: 'default' } }, { metadata: { labels: { team: random.pick(['a', 'b']) } } }),
    ...(oneNode && {
      deleteNode: () => client.delete(nodes, oneNode.metadata),
      labelNode: () => patch(nodes, oneNode, { metadata: { labels: { rack: null, ...randomNode(random).labels } } }),
      taintNode: () => patch(nodes, oneNode, { spec: other.spec }),
      resizeNode: () => patch(nodes, oneNode, { status: other.status }),
    }),
    ...(onePod && {
      terminatePod: () => client.delete(pods, onePod.metadata),
      deletePod: () => client.delete(pods, onePod.metadata, { gracePeriodSeconds: 0 }),
      completePod: () => patch(pods, onePod, { status: { phase: 'Succeeded' } }),
      labelPod: () => patch(pods, onePod, { metadata: { labels: randomLabels(random) } }),
      tolerate: () => patch(pods, onePod, { spec: { tolerations: [{ operator: 'Exists' }] } }),
      resizePod() {
        const [main] = onePod.spec.containers;
        const { cpu = '0', memory = '0' } = randomRequests(random);
        return patch(pods, onePod, {
          spec: { containers: [{ ...main, resources: { requests: { ...main.resources.requests, cpu, memory } } }] },
        });
      },
    }),
  };
  const name = random.pick(Object.keys(changes));
  await changes[name]();
  return name;
}

async function check(seed: number): Promise<void> {
  const random = new Random(seed);
  const clock = new ManualClock();
  const client = new FakeClient({ clock, freeze: false });
  for (const name of namespaceNames) client.seed(namespaces, { metadata: { name } });
  for (let i = 0; i < 3; i++) client.seed(nodes, node(`n${i}`, randomNode(random)));
  for (let i = 0; i < 16; i++) client.seed(pods, randomPod(random, `p${i}`));
  let attempts = 0;
  const plugins = [{ name: 'Count', weight: 0, interests: [], filterFor: () => void attempts++ }, ...defaultPlugins];
  await using _scheduler = await startTestScheduler(client, clock, { plugins, random: () => 0 });
  // An attempt that fails as before writes nothing, so the client alone cannot tell that the scheduler is idle.
  const settle = async () => {
    do {
      attempts = 0;
      await client.settle();
    } while (attempts > 0);
  };
  await settle();
  for (let step = 0; step < 25; step++) {
    const name = await change(client, random, step);
    await settle();
    const before = client.actions.length;
    // By then every pending pod has been tried again.
    clock.advance(330_000);
    await settle();
    const late = client.actions
      .slice(before)
      .find(({ subresource, verb }) => subresource === 'binding' || verb === 'delete');
    if (late)
      throw new Error(`step ${step}: ${name} should have led to ${late.verb} ${late.subresource} ${late.key} at once`);
  }
}

t.test('a change that lets a pod fit, or preempt, requeues it: the periodic retry finds nothing to do', async () => {
  await fc.assert(fc.property(fc.noBias(fc.nat()), check), {
    numRuns: 31,
    // An update of a pod reorders equal victims, of which one is terminating.
    examples: [[1658863801]],
    endOnFailure: true,
  });
});
