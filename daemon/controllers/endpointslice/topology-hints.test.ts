import * as fc from 'fast-check';
import t from 'tap';
import { endpointslices, nodes, pods, services } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import { addZoneHints } from './topology-hints.ts';

const node = (zone: string, cpu = 1, labels = {}) => ({
  metadata: { name: zone, labels: { 'topology.kubernetes.io/zone': zone, ...labels } },
  spec: {},
  status: { allocatable: { cpu: String(cpu) }, conditions: [{ type: 'Ready', status: 'True' }] },
});
const endpointsIn = (zones: readonly string[]) =>
  zones.map((zone, i) => ({ addresses: [`10.0.0.${i}`], zone, conditions: { ready: true } }));
const hintsOf = (endpoints) => endpoints.map(({ hints }) => hints?.forZones[0].name ?? '-').join('');

t.test('no endpoint is overloaded, as few as possible serve another zone, and order does not matter', async () => {
  const cpus = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 3, maxLength: 3 });
  await fc.assert(
    fc.property(cpus, fc.array(fc.constantFrom('a', 'b', 'c'), { maxLength: 40, size: 'max' }), (cpus, zones) => {
      const all = cpus.map((cpu, i) => node('abc'[i], cpu));
      const [endpoints, again] = [endpointsIn(zones), endpointsIn(zones)];
      if (addZoneHints(endpoints, all) !== undefined) return zones.length < 20 && /^-*$/.test(hintsOf(endpoints));
      addZoneHints(again.toReversed(), all.toReversed());
      const hints = [...hintsOf(endpoints)];
      const isFair = [...'abc'].every((zone, i) => {
        const serving = hints.filter((one) => one === zone).length;
        const share = (zones.length * cpus[i]) / (cpus[0] + cpus[1] + cpus[2]);
        const staying = zones.filter((one, at) => one === zone && hints[at] === zone).length;
        return share / serving <= 1.2001 && staying === Math.min(serving, zones.filter((one) => one === zone).length);
      });
      return isFair && !hints.includes('-') && hintsOf(again) === hints.join('');
    }),
  );
});

t.test('hints are withheld with a reason', async (t) => {
  const [a, b] = [node('a'), node('b')];
  const server = node('b', 1, { 'node-role.kubernetes.io/control-plane': 'true' });
  t.match(addZoneHints(endpointsIn(['a', 'b']), [a, server]), /fewer than two zones/);
  t.match(addZoneHints(endpointsIn(['a', 'b']), [a, b, node('')]), /^Insufficient Node information/);
  t.match(addZoneHints(endpointsIn(['a']), [a, b]), /^Insufficient number of endpoints \(1 endpoints, 2 zones/);
  t.match(addZoneHints(endpointsIn(['a', 'a', 'b']), [a, b]), /overload threshold/);
  t.match(addZoneHints(endpointsIn(['a', undefined]), [a, b]), /do not have a zone/);
});

t.test('topology-mode wins over trafficDistribution, and follows the nodes', async (t) => {
  await using cluster = new TestCluster({ controllers: ['endpointslice-controller'] });
  const { client } = cluster;
  client.seed(nodes, node('a'), node('b'));
  const service = (name: string, annotations: Record<string, string>) => ({
    metadata: { name, namespace: 'default', annotations },
    spec: {
      clusterIP: '10.96.0.7',
      selector: { app: 'web' },
      ports: [{ port: 80, appProtocol: 'h2c' }],
      trafficDistribution: 'PreferSameNode',
    },
  });
  client.seed(services, service('auto', { 'service.kubernetes.io/topology-mode': 'Auto' }), service('near', {}));
  for (const [i, nodeName] of [...'aaab'].entries())
    client.seed(pods, {
      metadata: { name: `web-${i}`, namespace: 'default', labels: { app: 'web' } },
      spec: { nodeName, containers: [] },
      status: { podIP: `10.244.0.${i}`, conditions: [{ type: 'Ready', status: 'True' }] },
    });
  await cluster.start();
  const sliceOf = async (name: string) => {
    await cluster.advance(3);
    const slice = (await cluster.all(endpointslices)).find(({ metadata }) => metadata.name?.startsWith(name))!;
    return { ...slice, endpoints: slice.endpoints!.toSorted((x, y) => x.addresses[0].localeCompare(y.addresses[0])) };
  };
  t.equal(hintsOf((await sliceOf('auto')).endpoints), 'aabb');
  const near = await sliceOf('near');
  t.equal(hintsOf(near.endpoints), 'aaab');
  t.match(near, {
    ports: [{ appProtocol: 'h2c' }],
    endpoints: [...'aaab'].map((name) => ({ hints: { forNodes: [{ name }] } })),
  });

  const setCpu = (cpu: string) => cluster.patchStatus(nodes, { name: 'a' }, { allocatable: { cpu } });
  await setCpu('3');
  t.equal(hintsOf((await sliceOf('auto')).endpoints), 'aaab');
  await setCpu('100');
  t.equal(hintsOf((await sliceOf('auto')).endpoints), '----');
  t.match(await cluster.eventTexts(), [/^TopologyAwareHintsEnabled/, /^TopologyAwareHintsDisabled Unable to allocate/]);
});
