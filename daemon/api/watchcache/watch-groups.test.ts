import * as fc from 'fast-check';
import t from 'tap';
import { type SelectedEvent, selectEvent, selectionOf } from '../registry/selection.ts';
import { encodeForStore, StoredObject } from '../registry/stored-object.ts';
import { podRow } from '../resources/pod.ts';
import { ResourceCache } from './resource-cache.ts';
import { WatchGroups } from './watch-groups.ts';

const query = fc.record({
  namespace: fc.constantFrom('', 'a', 'b'),
  labelSelector: fc.constantFrom('', 'app=x'),
  fieldSelector: fc.constantFrom(
    '',
    'metadata.name=p',
    'spec.nodeName=n1',
    'spec.nodeName=',
    'spec.nodeName!=n1',
    'spec.nodeName=n2,metadata.name=q',
  ),
});
const change = fc.record({
  namespace: fc.constantFrom('a', 'b'),
  name: fc.constantFrom('p', 'q'),
  app: fc.constantFrom('x', 'y'),
  nodeName: fc.constantFrom(undefined, 'n1', 'n2'),
  isDeleted: fc.boolean(),
});
const step = fc.oneof(
  fc.record({ join: query }),
  fc.record({ leave: fc.nat() }),
  fc.record({ changes: fc.array(change, { maxLength: 4 }) }),
);
const summary = ({ type, object }: SelectedEvent) => `${type} ${object.key} ${object.revision}`;

t.test('through the index, every watcher gets what its selection matches of all changes', async (t) => {
  let delivered = 0;
  const property = fc.property(fc.array(step, { maxLength: 30, size: 'max' }), (steps) => {
    const cache = new ResourceCache(podRow);
    const groups = new WatchGroups();
    const watchers: { got: string[]; expected: string[]; leave: () => void }[] = [];
    let revision = 0;
    for (const step of steps) {
      if ('join' in step) {
        const selection = selectionOf(podRow, step.join);
        const [got, expected]: [string[], string[]] = [[], []];
        const stops = [
          groups.join(cache, selection, { onBatch: ({ events }) => got.push(...events.map(summary)), onReset() {} }),
          cache.subscribe((events) =>
            expected.push(...events.flatMap((event) => selectEvent(selection, event) ?? []).map(summary)),
          ),
        ];
        watchers.push({ got, expected, leave: () => stops.map((stop) => stop()) });
      } else if ('leave' in step) watchers[step.leave % watchers.length]?.leave();
      else {
        const changes = step.changes.map(({ namespace, name, app, nodeName, isDeleted }) => {
          const key = `${namespace}/${name}`;
          const pod = { metadata: { namespace, name, labels: { app } }, spec: { containers: [], nodeName } };
          const object = new StoredObject(podRow, key, ++revision, encodeForStore(podRow, pod));
          return { key, revision, object: isDeleted ? undefined : object };
        });
        cache.apply(changes, 0);
      }
    }
    for (const { leave, got } of watchers) {
      leave();
      delivered += got.length;
    }
    return groups.watchers === 0 && watchers.every(({ got, expected }) => got.join() === expected.join());
  });
  await fc.assert(property, { numRuns: 200 });
  t.ok(delivered > 500, `${delivered} events were delivered`);
});
