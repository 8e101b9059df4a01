import { setTimeout as delay } from 'node:timers/promises';
import { type Counts, divide, median, minus } from './counts.ts';
import type { Server } from './server.ts';

/** The history of objects is written 250 ms after a change. */
const batchDelayMs = 270;

/** Runs `work`, and then in one batch what the server has put off meanwhile. */
async function inOneBatch({ probes, settle }: Server, work: () => Promise<void>): Promise<void> {
  await probes('hold-batches');
  await work();
  await probes('release-batches');
  await delay(batchDelayMs);
  await settle();
}

/** Returns the cost of one call of `work`, after `warmUps` calls. */
export async function sample(
  server: Server,
  title: string,
  { warmUps, samples }: { readonly warmUps: number; readonly samples: number },
  work: () => Promise<void>,
): Promise<Counts> {
  // The cache holds decoded objects weakly, so the last collection decides which are parsed again.
  await server.probes('collect');
  for (let call = 0; call < warmUps; call++) await work();
  await inOneBatch(server, server.settle);
  const metricsBefore = await server.metrics();
  const costs: Counts[] = [];
  for (let before = await server.probes('begin-profile'); costs.length < samples;) {
    await inOneBatch(server, work);
    const after = await server.probes();
    costs.push(minus(after, before));
    before = after;
  }
  await server.probes(`end-profile ${title.replace(/\W+/g, '-')}`);
  return { ...median(costs), ...divide(minus(await server.metrics(), metricsBefore), samples) };
}
