import t from 'tap';
import { localPathObject } from '../../../daemon/volumes/directories/rules/volume.ts';
import { checkNode } from './node.ts';

const usedMiB = { small: 1, logs: 900, unmeasured: undefined, db: 20, cache: 5, elsewhere: 5000 };
const volumes = Object.keys(usedMiB).map((name) =>
  localPathObject(
    { volume: `pvc-${name}`, node: name === 'elsewhere' ? 'b' : 'a', path: `/v/pvc-${name}_shop_${name}` },
    { capacity: { storage: '100Mi' }, claimRef: { namespace: 'shop', name } },
  ),
);
const usages = { of: ({ volume }) => ({ usedBytes: usedMiB[volume.slice(4)] << 20 }) };

function findingFor(name: string, pressure: string, measured?: object) {
  const conditions = ['Ready', pressure].map((type) => ({ type, status: 'True' }));
  const facts = { now: 0, thorough: true, list: () => volumes, attempt: () => measured };
  return [checkNode({ metadata: { name }, status: { conditions } } as never, { facts } as never)].flat()[0];
}

t.test("a full disk is explained with the node's largest volumes", async (t) => {
  t.strictSame(findingFor('a', 'DiskPressure', usages).evidence.slice(1), [
    'claim shop/logs uses 900.0 MiB; its size is 100Mi',
    'claim shop/db uses 20.0 MiB; its size is 100Mi',
    'claim shop/cache uses 5.0 MiB; its size is 100Mi',
  ]);
  t.equal(findingFor('a', 'DiskPressure').command, 'balsactl volume list', 'without figures');
  t.equal(findingFor('c', 'DiskPressure', usages).command, undefined, 'without volumes');
  t.equal(findingFor('a', 'MemoryPressure', usages).evidence.length, 1);
});
