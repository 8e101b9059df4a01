// The jobs `send` and `receive`, which the leader joins by a stream.
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { withReadOnlyMount } from '../../../backups/node/reading/read-volume.ts';
import { fenceOf } from '../../../directories/node/fence.ts';
import type { CopyPass, PassResult } from '../../rules/copy-pass.ts';
import type { JobContext } from '../job.ts';
import { closeStaging, openStaging, stagingOf } from '../staging.ts';
import { Interrupted, ifInterrupted } from './copy-program.ts';
import { whileSpaceLasts } from './free-space.ts';
import { receivePass } from './receiver.ts';
import { sendPass } from './sender.ts';

/** Runs `work` on the job's stream. The stream is missing if the leader polls the job after the node has restarted. */
const overStream = async (
  { stream }: JobContext,
  work: (stream: Duplex) => Promise<PassResult>,
): Promise<PassResult> =>
  stream === undefined ? { interruption: 'the node has restarted' } : work(stream).catch(ifInterrupted(stream));

export async function requireFence({ operation, dataDir }: JobContext): Promise<void> {
  if ((await fenceOf(dataDir, operation.source.volume)) !== operation.id)
    throw new Error('the volume is no longer locked against pods, so a pod may be writing to it');
}

export const send = (context: JobContext): Promise<PassResult> =>
  overStream(context, async (stream) => {
    const { operation } = context;
    const pass = context.input as CopyPass;
    if (pass.kind === 'Last') await requireFence(context);
    let isBegun = false;
    const wanted = { steady: operation.type === 'Clone', acceptsLive: pass.acceptsLive };
    const { consistency, notes } = await withReadOnlyMount(context, wanted, ({ path, wrap, signal }) => {
      // A stream cannot be reused for a second read of the volume, so the pass must be repeated.
      if (isBegun) throw new Interrupted('the snapshot of the volume would have filled the disk');
      isBegun = true;
      return sendPass({ stream, path, wrap, signal }, pass);
    });
    return { notes: [`consistency: ${consistency}`, ...notes] };
  });

export async function receive(context: JobContext): Promise<PassResult> {
  const { operation, report } = context;
  const pass = context.input as CopyPass;
  const { doneBytes = 0, totalBytes = 0 } = pass.progress ?? {};
  let receivedBytes = 0;
  const onData = (bytes: number): void => {
    receivedBytes += bytes;
    if (totalBytes > 0) report({ doneBytes: Math.min(doneBytes + receivedBytes, totalBytes), totalBytes });
  };
  const result = await overStream(context, async (stream) => {
    const path = await openStaging(context);
    const lists = join(stagingOf(operation).directory, 'lists');
    const run = (signal: AbortSignal): Promise<PassResult> =>
      receivePass({ stream, path, lists, signal, onData }, pass);
    const received = await whileSpaceLasts(context, run);
    if (pass.closes && !received.differs) await closeStaging(context);
    return received;
  });
  return { ...result, receivedBytes };
}
