import t from 'tap';
import { hasStates, type PodRuntime } from './pod-runtime.ts';

t.test('a reading has the listed states only if nothing was added, removed or changed', async (t) => {
  const reading = { sandboxes: [{ id: 's', state: 0 }], containers: [{ status: { id: 'c', state: 1 } }] };
  const has = (states: Record<string, number>) =>
    hasStates(reading as unknown as PodRuntime, new Map(Object.entries(states)));
  t.ok(has({ s: 0, c: 1 }));
  t.notOk(has({ s: 0, c: 2 }), 'the container has exited');
  t.notOk(has({ s: 1, c: 1 }), 'the sandbox has stopped');
  t.notOk(has({ s: 0 }), 'the container is gone');
  t.notOk(has({ s: 0, d: 1 }), 'another has its place');
  t.notOk(has({ s: 0, c: 1, d: 1 }), 'there is one more');
});
