import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  storageclasses,
} from '../../apimachinery/types/resources.ts';
import { selectedNode } from '../../apimachinery/volume-match.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { freeSpaceAnnotation } from '../../volumes/directories/rules/free-space.ts';
import { enforceSizeAnnotation } from '../../volumes/directories/rules/size.ts';
import {
  generationAnnotation,
  localPathObject,
  localPathRootAnnotation,
} from '../../volumes/directories/rules/volume.ts';
import { startTestScheduler } from '../testing/test-scheduler.ts';

const classes = { plain: {}, firm: { enforceSize: 'true' }, other: { path: '/other/' } };

/** `free`: GiB by the directories of each disk; a number: of the only disk; null: no report. */
function annotationsFor(free) {
  if (free === null) return { [localPathRootAnnotation]: '/v' };
  const disks = Object.entries<number>(typeof free === 'number' ? { '/v /other': free } : free).map(([paths, gib]) => ({
    directories: paths.split(' '),
    ...(gib === 'hangs' ? { freeBytes: 2 ** 40, fault: gib } : { freeBytes: gib * 2 ** 30 }),
  }));
  return {
    [localPathRootAnnotation]: '/v',
    [freeSpaceAnnotation]: JSON.stringify(disks),
  };
}

/** Every pod prefers the node `liked` as much as it can. */
async function start(t, room, volumes = []) {
  const clock = new ManualClock();
  const client = new FakeClient({ clock });
  const status = {
    allocatable: { cpu: '1', memory: '1Gi', pods: '250' },
    conditions: [{ type: 'Ready', status: 'True' }],
  };
  for (const [name, free] of Object.entries(room))
    client.seed(nodes, { metadata: { name, annotations: annotationsFor(free) }, status });
  const fields = { provisioner: 'balsa.io/local-path', volumeBindingMode: 'WaitForFirstConsumer' };
  for (const [name, parameters] of Object.entries(classes))
    client.seed(storageclasses, {
      metadata: { name, creationTimestamp: '2999-01-01T00:00:00Z' },
      parameters,
      ...fields,
    });
  client.seed(persistentvolumes, ...volumes);
  t.teardown((await startTestScheduler(client, clock)).stop);
  let count = 0;
  /** The node of the last pod's claims, or why the pod waits. */
  const outcome = async () => {
    await client.settle();
    clock.advance(10_000);
    await client.settle();
    const claim = await client.get(persistentvolumeclaims, { namespace: 'x', name: `p${count}-0` });
    const { status } = await client.get(pods, { namespace: 'x', name: `p${count}` });
    return claim.metadata.annotations?.[selectedNode] ?? status?.conditions?.[0]?.message;
  };
  return {
    /** Each claim is such as `plain:5`. */
    async place(...claims: string[]) {
      const name = `p${++count}`;
      const volumes = claims.map((_, i) => ({ name: `v${i}`, persistentVolumeClaim: { claimName: `${name}-${i}` } }));
      for (const [i, [storageClassName, gib]] of claims.map((text) => text.split(':')).entries())
        await client.create(persistentvolumeclaims, {
          metadata: { namespace: 'x', name: `${name}-${i}` },
          spec: { storageClassName, resources: { requests: { storage: `${gib}Gi` } } },
        });
      const preference = { matchFields: [{ key: 'metadata.name', operator: 'In', values: ['liked'] }] };
      const affinity = {
        nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] },
      };
      await client.create(pods, pod(name, { volumes, affinity }, { namespace: 'x' }));
      return outcome();
    },
    async report(name: string, free) {
      await client.patch(nodes, { name }, { metadata: { annotations: annotationsFor(free) } }, { type: 'merge' });
      return outcome();
    },
  };
}

const cases = [
  ['scores choose among nodes with room', { liked: 6, b: 90 }, ['plain:5'], 'liked'],
  ['room outweighs every score', { liked: 4, b: 6 }, ['plain:5'], 'b'],
  ['without room anywhere, the roomiest', { liked: 4, b: 9, c: 6 }, ['plain:100'], 'b'],
  ['scores choose among nodes that are about as full', { liked: 30, b: 31 }, ['plain:100'], 'liked'],
  ['claims on one disk add up', { liked: 6, b: 9 }, ['plain:4', 'other:4'], 'b'],
  ['claims on two disks do not', { liked: { '/v': 6, '/other': 6 }, b: 9 }, ['plain:4', 'other:4'], 'liked'],
  ["a class's own disk counts", { liked: { '/v': 90, '/other': 1 }, b: 6 }, ['other:5'], 'b'],
  ['a node without a report is not shut out', { liked: null, b: 90 }, ['plain:5'], 'liked'],
  ['an image needs more than its size', { liked: 0.35, b: 1 }, ['firm:0.25'], 'b'],
  ['a claim that is not enforced keeps no other waiting', { b: 9 }, ['plain:100', 'firm:5'], 'b'],
] as const;
for (const [title, room, claims, node] of cases)
  t.test(title, async (t) => t.equal(await (await start(t, room)).place(...claims), node));

t.test('a failing disk gets no new volume until it recovers', async (t) => {
  const { place, report } = await start(t, { liked: { '/v': 9, '/other': 'hangs' } });
  t.equal(await place('plain:1'), 'liked');
  t.match(await place('other:1'), 'had a full or failing disk');
  t.equal(await report('liked', { '/v': 9, '/other': 9 }), 'liked');
});

t.test('the one node with room is found among hundreds', async (t) => {
  const full = Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`n${i}`, 1]));
  const { place } = await start(t, { ...full, roomy: 90 });
  t.strictSame([await place('plain:5'), await place('plain:5')], ['roomy', 'roomy']);
});

t.test('claims that were just placed count, and an enforced one waits until there is room', async (t) => {
  const { place, report } = await start(t, { liked: 10, b: 8 });
  t.strictSame([await place('firm:6'), await place('firm:6')], ['liked', 'b']);
  t.match(await place('firm:6'), /2 node\(s\) did not have enough free storage for a volume of enforced size/);
  t.equal(await report('b', 20), 'b');
  t.equal(await place('plain:5'), 'b');
});

t.test('a volume counts while it is new, or enforced and not made', async (t) => {
  const placeBeside = (creationTimestamp, annotations) => {
    const volume = localPathObject(
      { volume: 'pvc-1', node: 'liked', path: '/v/pvc-1_x_a' },
      { capacity: { storage: '6Gi' } },
    );
    Object.assign(volume.metadata, {
      creationTimestamp,
      annotations: { ...volume.metadata.annotations, ...annotations },
    });
    return start(t, { liked: 10, b: 8 }, [volume]).then(({ place }) => place('plain:6'));
  };
  const [longAgo, enforced] = ['1960-01-01T00:00:00Z', { [enforceSizeAnnotation]: 'true' }];
  t.equal(await placeBeside('2999-01-01T00:00:00Z', {}), 'b');
  t.equal(await placeBeside(longAgo, enforced), 'b');
  t.equal(await placeBeside(longAgo, { ...enforced, [generationAnnotation]: '1' }), 'liked');
});

t.test('the first claim of a new class waits until every node has measured its path', async (t) => {
  const { place, report } = await start(t, { liked: { '/v': 90 }, b: { '/v': 1 } });
  t.match(await place('other:5'), /waiting for the nodes to measure their free storage in \/other\./);
  t.match(await report('liked', { '/v': 90, '/other': 1 }), /waiting/);
  t.equal(await report('b', { '/v': 1, '/other': 9 }), 'b');
});
