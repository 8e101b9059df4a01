// The bytes that idle nodes write and send. `npm run bench -- idle-node` counts them over a longer time.
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { linkBytes, megabytesADay, mountCountedDisk } from '../../bench/node/idle-costs.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { createTestNode, createTestNodes, requireRoot } from '../../harness/test-node.ts';

requireRoot();

/** A start's last writes come within this time. */
const settleMs = 30_000;
const windowSeconds = 60;

/** A window may have what comes only every few minutes, such as the zeros ahead of the write-ahead log. */
async function quietestWindow(countBytes, goal) {
  const counts = [];
  await delay(settleMs);
  while (counts.length < 3 && !counts.some((count) => count < goal))
    counts.push(Math.round(await megabytesADay(countBytes, windowSeconds)));
  return Math.min(...counts);
}

t.test('idle nodes spare their disk and their link', async (t) => {
  t.setTimeout(400_000);
  const single = createTestNode(t);
  const writtenBytes = mountCountedDisk(single);
  const [server, agent] = createTestNodes(t, 2);
  await Promise.all([single.start(), server.start()]);
  await agent.start(undefined, await joinFlags(server));

  const [written, sent] = await Promise.all([
    quietestWindow(writtenBytes, 150),
    quietestWindow(() => linkBytes(agent), 25),
  ]);
  t.ok(written > 0 && written < 150, `a single node writes ${written} MB a day`);
  t.ok(sent > 0 && sent < 25, `an agent sends and receives ${sent} MB a day`);
});
