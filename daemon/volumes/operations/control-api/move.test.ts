import t from 'tap';
import { storageclasses } from '../../../apimachinery/types/resources.ts';
import { requestMoves } from './move.ts';
import { administrator, startVolumeApi } from './testing/objects.ts';

const { client, addNode, addClaim, addPod, operationOn } = await startVolumeApi(t);
const namespace = 'default';
const hostname = 'kubernetes.io/hostname';

const move = (claims: string[], node = 'b', options = {}, caller = administrator) =>
  requestMoves(
    client,
    caller,
    claims.map((claim) => ({ namespace, claim })),
    node,
    options,
  );

await Promise.all([addNode('a'), addNode('b'), addClaim('idle')]);

t.test('a node that cannot take a volume is refused', async (t) => {
  await addNode('down', { ready: 'False' });
  await addNode('cordoned', { spec: { unschedulable: true } });
  await t.rejects(move(['idle'], 'down'), /node down is not Ready/);
  await t.rejects(move(['idle'], 'cordoned'), /node cordoned is cordoned/);
  await t.rejects(move(['idle'], 'absent'), /not found/);
  await t.rejects(move(['idle'], 'b', {}, { name: 'someone', groups: [] }), /cannot update/);
  t.match(await move(['idle'], 'a'), [{ id: /^$/, message: 'it is on node a already' }]);
  t.match(await move(['idle'], 'b', { dryRun: true }), [{ claim: 'idle', step: /^$/ }]);
  t.equal(await operationOn('idle'), undefined);
});

t.test('nothing is ordered if a pod could not follow', async (t) => {
  const requests = (cpu: string) => ({ container: { resources: { requests: { cpu } } } });
  const port = { container: { ports: [{ containerPort: 80, hostPort: 80 }] } };
  const term = (kind: string, app: string) => ({
    affinity: {
      [kind]: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          { topologyKey: hostname, labelSelector: { matchLabels: { app } } },
        ],
      },
    },
  });
  await addPod('neighbour', [], { nodeName: 'b', container: { ...requests('1').container, ...port.container } });
  await addNode('tainted', { spec: { taints: [{ key: 'gpu', effect: 'NoSchedule' }] } });
  const cases: [string, object, RegExp, string?][] = [
    ['selector', { nodeSelector: { [hostname]: 'a' } }, /node selector/],
    ['taint', {}, /taint gpu/, 'tainted'],
    ['apart', term('podAntiAffinity', 'neighbour'), /away from pod default\/neighbour/],
    ['together', term('podAffinity', 'selector'), /asks for a pod/],
    ['large', requests('1500m'), /too little cpu/],
    ['port', port, /host port 80/],
  ];
  for (const [name, fields, message, node] of cases) {
    await addClaim(name);
    await addPod(name, [name], fields);
    await t.rejects(move(['idle', name], node), message);
  }
  await Promise.all([addClaim('with-disk'), addClaim('disk', '', false), addClaim('bare')]);
  await addPod('with-disk', ['with-disk', 'disk']);
  await t.rejects(move(['with-disk']), /its claim disk has a volume that cannot move/);
  await addPod('bare', ['bare'], {}, false);
  await t.rejects(move(['bare']), /no controller would create pod default\/bare again/);
  t.equal(await operationOn('idle'), undefined);
  await move(['bare'], 'b', { force: true });
  t.match(await operationOn('bare'), { force: true });
  await t.resolves(move(['selector', 'together'], 'a'));
});

t.test('claims that pods use together move as one group, however often that is ordered', async (t) => {
  const disk = { metadata: { name: 'disk' }, provisioner: 'balsa.io/local-path', parameters: { path: '/disk' } };
  await client.create(storageclasses, disk);
  await Promise.all([addClaim('one'), addClaim('two'), addClaim('three', 'disk'), addNode('c')]);
  await addPod('first', ['one', 'two']);
  await addPod('second', ['two', 'three']);
  const replies = (await Promise.all([move(['one']), move(['three'])])).flat();
  replies.push(...(await move(['two'])));
  t.equal(replies.length, 9);
  t.equal(new Set(replies.map(({ id }) => id)).size, 1);
  const group = ['pvc-one', 'pvc-three', 'pvc-two'];
  t.match(await operationOn('one'), { group, target: { node: 'b', path: '/b/pvc-one_default_one' } });
  t.match(await operationOn('three'), { group, target: { path: '/disk/balsa-claims/pvc-three_default_three' } });
  await t.rejects(move(['one'], 'c'), /is being moved/);
});
