import { setImmediate as turn } from 'node:timers/promises';
import t from 'tap';
import { PodFreezes } from './pod-freezes.ts';

const volumesAt = (source: string) => new Map([['data', { path: '/pods/1/data', source }]]);

t.test('closing a directory waits for the containers that are starting, and holds back the next', async (t) => {
  const freezes = new PodFreezes();
  const order: string[] = [];
  let finish: () => void;
  void freezes.start(volumesAt('/volume'), () => new Promise((resolve) => (finish = resolve)));
  const watch = freezes.watch('/volume');
  t.ok(watch.hasSeenStart);
  const closed = watch.close().then(() => order.push('closed'));
  const held = freezes.start(volumesAt('/volume/part'), async () => order.push('held'));
  await freezes.start(volumesAt('/volume-2'), async () => order.push('other'));
  await turn();
  finish();
  await closed;
  await turn();
  t.same(order, ['other', 'closed']);
  watch.end();
  await held;
  t.same(order, ['other', 'closed', 'held']);
});

t.test("a freeze discards the running probes of the frozen pods, and no other pod's", async (t) => {
  const freezes = new PodFreezes();
  const attemptsOf = (uid: string): Promise<number> => {
    let attempts = 0;
    return freezes.undisturbed(uid, () => turn(++attempts));
  };
  const [frozen, other] = [attemptsOf('frozen'), attemptsOf('other')];
  await freezes.during(['frozen'], async () => {});
  t.same({ frozen: await frozen, other: await other }, { frozen: 2, other: 1 });
});
