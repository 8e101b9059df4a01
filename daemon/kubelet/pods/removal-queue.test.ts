import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as settled } from 'node:timers/promises';
import t from 'tap';
import { pods } from '../../apimachinery/types/resources.ts';
import { soon } from '../../lib/testing/eventually.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { createRemovalQueue, removalSlots, slotTimeoutMs } from './removal-queue.ts';

/** A queue with one slot. The first letter of a removal's name is its namespace. */
function setUp() {
  const clock = new ManualClock();
  const queue = createRemovalQueue(clock, 1);
  const started = new Map<string, { resolve(): void; reject(error: Error): void }>();
  const add = (name: string, isAwaited = false, { signal } = new AbortController()): Promise<string> =>
    queue(
      { namespace: name.charAt(0), isAwaited, signal },
      () => new Promise((resolve, reject) => started.set(name, { resolve, reject })),
    ).then(() => 'removed', String);
  const names = (): Promise<string> => settled().then(() => [...started.keys()].join(' '));
  return { clock, started, add, names };
}

t.test('a slot passes on when its removal ends, fails or hangs', async (t) => {
  const { clock, started, add, names } = setUp();
  const stop = new AbortController();
  const results = [add('a-quick'), add('a-stopped', false, stop), add('a-broken'), add('a-hung'), add('a-last')];

  t.equal(await names(), 'a-quick');
  stop.abort('stopped');
  started.get('a-quick')?.resolve();
  t.equal(await names(), 'a-quick a-broken');
  started.get('a-broken')?.reject(new Error('busy'));
  t.equal(await names(), 'a-quick a-broken a-hung');
  clock.advance(slotTimeoutMs);
  t.equal(await names(), 'a-quick a-broken a-hung a-last');
  started.get('a-last')?.resolve();
  started.get('a-hung')?.reject(new Error('late'));
  t.same(await Promise.all(results), ['removed', 'stopped', 'Error: busy', 'Error: late', 'removed']);
  t.equal(clock.pending, 0);
});

t.test('namespaces take turns, and an awaited removal waits for no finished pod', async (t) => {
  const { started, add, names } = setUp();
  for (const name of ['a1', 'a2', 'a3', 'a4']) void add(name);
  t.equal(await names(), 'a1');
  for (const name of ['b1', 'b2']) void add(name);
  void add('a-awaited', true);
  t.equal(await names(), 'a1 a-awaited');

  for (const removal of started.values()) {
    removal.resolve();
    await settled();
  }
  t.equal(await names(), 'a1 a-awaited a2 b1 a3 b2 a4');
});

t.test('a running pod is stopped and removed while finished pods wait, also after a restart', async (t) => {
  const { client, runtime, dataDir, ...node } = await startHollowNode(t, {}, { maxPods: 4 * removalSlots });
  const finished = Array.from({ length: 3 * removalSlots }, (_, index) => `job-${index}`);
  await Promise.all(
    finished.map(async (name) => {
      await node.run(name, { restartPolicy: 'Never' });
      node.exit(name, 0);
      await node.inPhase(name, 'Succeeded');
    }),
  );

  const held: (() => void)[] = [];
  let isHolding = true;
  for (const method of ['stopPodSandbox', 'removePodSandbox'] as const) {
    const original = runtime[method].bind(runtime);
    runtime[method] = async (id) => {
      if (isHolding && runtime.sandboxes.get(id)?.config.metadata?.name !== 'web')
        await new Promise<void>((resolve) => held.push(resolve));
      return original(id);
    };
  }
  const passesThem = async (when: string, began: number): Promise<void> => {
    await soon('the slots are taken', () => held.length >= removalSlots);
    await node.run('web');
    await node.remove('web', 30);
    await soon('the running pod is gone', async () => (await client.list(pods)).items.length === 0);
    // On a slow machine, slots time out meanwhile.
    const rounds = 1 + Math.floor((performance.now() - began) / slotTimeoutMs);
    t.ok(held.length <= rounds * removalSlots, `${held.length} of ${finished.length} removals have begun ${when}`);
  };

  const deletedAt = performance.now();
  for (const name of finished) await node.remove(name, 0);
  await passesThem('after the deletion', deletedAt);
  const restartedAt = performance.now();
  await node.restart(async () => held.splice(0));
  await passesThem('after the restart', restartedAt);

  isHolding = false;
  for (const release of held) release();
  const directories = (): string[] => readdirSync(join(dataDir, 'kubelet/pods'));
  await soon('all are gone', () => runtime.sandboxes.size === 0 && directories().length === 0);
});
