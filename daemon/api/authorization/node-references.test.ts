import t from 'tap';
import { countTurns } from '../../lib/testing/count-turns.ts';
import { NodeReferences } from './node-references.ts';

function storedPod(name: string) {
  const spec = { nodeName: 'n1', containers: [], imagePullSecrets: [{ name }] };
  const object = { metadata: { name, namespace: 'default' }, spec };
  return { object, borrow: () => object };
}

t.test('many pods are counted in time slices, together with the changes that come meanwhile', async (t) => {
  let pods = Array.from({ length: 1100 }, (_, n) => storedPod(`p${n}`));
  const listeners = {};
  const cache = {
    list: () => pods,
    subscribe: (onEvents) => Object.assign(listeners, { onEvents }),
    onReset: (onReset) => Object.assign(listeners, { onReset }),
  };
  const [references, turns] = await countTurns(async () => {
    const references = new NodeReferences(() => cache);
    listeners.onEvents([
      { type: 'DELETED', previous: pods[1099] },
      { type: 'ADDED', object: storedPod('new') },
    ]);
    await references.loaded;
    return references;
  });
  t.ok(turns > 50, `${turns} turns`);
  const readable = () =>
    ['p0', 'p1098', 'p1099', 'new'].filter((name) => references.has('n1', 'secrets', 'default', name));
  t.same(readable(), ['p0', 'p1098', 'new']);

  pods = pods.slice(1);
  await countTurns(async () => {
    listeners.onReset();
    t.same(readable(), ['p0', 'p1098', 'new'], 'a reload leaves nodes their Secrets');
    for (let turn = 0; turn < 200; turn++) await new Promise(setImmediate);
  });
  t.same(readable(), ['p1098', 'p1099']);
});
