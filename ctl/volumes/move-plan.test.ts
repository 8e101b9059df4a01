import t from 'tap';
import { freeSpaceAnnotation } from '../../daemon/volumes/directories/rules/free-space.ts';
import { localPathRootAnnotation } from '../../daemon/volumes/directories/rules/volume.ts';
import { planMoves } from './move-plan.ts';

const nodeWith = (name: string, freeBytes: number) => {
  const room = JSON.stringify([{ directories: [`/${name}`], freeBytes }]);
  return { metadata: { name, annotations: { [localPathRootAnnotation]: `/${name}`, [freeSpaceAnnotation]: room } } };
};

async function plan(sizes: Record<string, number>, room: Record<string, number>, dryRun = (claim, _node) => [claim]) {
  const volumes = Object.entries(sizes).map(([claim, bytes]) => ({
    namespace: 'ns',
    claim,
    bytes,
    local: { volume: claim, node: 'old', path: `/old/${claim}` },
  }));
  const targets = Object.entries(room).map(([name, bytes]) => nodeWith(name, bytes));
  const moves = await planMoves({ source: nodeWith('old', 0), volumes, targets, dryRun });
  return moves.map(({ volumes, node }) => `${volumes.map(({ claim }) => claim).join('+')} ${node}`);
}

t.test('volumes are spread by the room that is left', async (t) => {
  t.same(await plan({ s: 100, l: 800, m: 500 }, { a: 1000, b: 700 }), ['l a', 'm b', 's a']);
});

t.test('volumes that fit one by one, but not all, are refused', async (t) => {
  await t.rejects(
    plan({ x: 600, y: 600 }, { a: 1000 }),
    /no node can take:\n {2}ns\/y: node a does not have enough free space/,
  );
  await t.rejects(plan({ x: 1 }, {}), /there is no other node/);
});

t.test("a pod's volumes need room together, on a node that takes the pod", async (t) => {
  const both = ['data', 'wal'].map((claim) => ({ namespace: 'ns', claim }));
  const dryRun = (_claim, node) => (node === 'tainted' ? 'it does not tolerate the taint' : both);
  t.same(await plan({ data: 500, wal: 400 }, { tainted: 9000, a: 900 }, dryRun), ['data+wal a']);
  await t.rejects(
    plan({ data: 500, wal: 400 }, { tainted: 9000, a: 600 }, dryRun),
    /the taint; node a does not have enough/,
  );
});
