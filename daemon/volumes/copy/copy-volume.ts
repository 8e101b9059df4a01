// The leader's part in a copy: it orders the passes, each of which joins a job on the source to one on the target.
import { setTimeout as sleep } from 'node:timers/promises';
import type { CopyPass, CopySource, PassResult } from '../../apimachinery/volume-copy.ts';
import type { Progress } from '../../apimachinery/volume-operation.ts';
import { backoffMs } from '../../lib/backoff.ts';
import { StepFailed } from '../node-jobs.ts';
import type { StepContext } from '../step-context.ts';
import { type JobEnd, joinJobs } from './job-stream.ts';

/** Of one pass, in a row, although both nodes answer. */
const maxInterruptions = 5;
const retryLimits = { initialMs: 100, maxMs: 2000 };
/** An attempt at the bulk that has carried this much is progress, however it has ended. */
const progressBytes = 16 << 20;
/** After a pass that took longer, so much may have changed that another is made while the pods run. */
const longPassMs = 1000;
const maxCatchUps = 5;

/** Returns the receiver's result, with either end's interruption. */
async function runPass(context: StepContext, input: CopyPass): Promise<PassResult> {
  const { kubelets, operation, runJob, signal } = context;
  const { source, target, id } = operation;
  const endOn = (node: string, job: string): JobEnd => ({
    node,
    request: { volume: target.volume, operation: id, job, input },
  });
  const ends = [endOn(target.node, 'receive'), endOn(source.node, 'send')] as const;
  const close = await joinJobs(kubelets, ends, signal);
  try {
    const results = await Promise.allSettled(
      ends.map(({ node, request }) =>
        (runJob(node, request.job, input) as Promise<PassResult>).catch((error: unknown) => {
          close();
          throw error;
        }),
      ),
    );
    const errors = results.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []));
    if (errors.length > 0) throw errors.find((error) => error instanceof StepFailed) ?? errors[0];
    const values = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const causes = values.flatMap(({ interruption }, index) =>
      interruption === undefined ? [] : [`on node ${ends[index]?.node}: ${interruption}`],
    );
    return { ...values[0], ...(causes.length > 0 && { interruption: causes.join('; ') }) };
  } finally {
    close();
  }
}

async function completePass(context: StepContext, pass: CopyPass): Promise<PassResult> {
  for (let interruptions = 1; ; interruptions++) {
    const result = await runPass(context, pass);
    if (result.interruption === undefined) return result;
    if (pass.kind === 'Bulk' && Number(result.receivedBytes) > progressBytes) interruptions = 0;
    if (interruptions === maxInterruptions) throw new StepFailed(result.interruption);
    await sleep(backoffMs(interruptions, retryLimits), undefined, { signal: context.signal });
  }
}

/** Refuses a copy that cannot succeed. Returns the settings of its first pass. */
async function checkNodes({
  operation: { source, target },
  runJob,
}: StepContext): Promise<{ progress: Progress; compresses: boolean }> {
  const { size, isSparse } = (await runJob(source.node, 'survey-source', { measures: true })) as CopySource;
  const staged = await runJob(target.node, 'survey-target', size);
  const progress = { doneBytes: Number(staged) || 0, totalBytes: Number(size?.usedBytes) || 0 };
  return { progress, compresses: isSparse === true };
}

async function copyLive(context: StepContext): Promise<void> {
  const { progress, compresses } = await checkNodes(context);
  await completePass(context, { kind: 'Bulk', progress, compresses });
  await context.report({ progress: { ...progress, doneBytes: progress.totalBytes } });
  let previousMs = Number.POSITIVE_INFINITY;
  for (let catchUps = 0; catchUps <= maxCatchUps; catchUps++) {
    const { transferMs = 0 } = await completePass(context, { kind: 'Live' });
    // The pods write as fast as they are followed.
    if (transferMs < longPassMs || transferMs > previousMs * 0.75) return;
    previousMs = transferMs;
  }
}

async function copyRest(context: StepContext): Promise<void> {
  const { tracksChanges } = (await context.runJob(context.operation.source.node, 'survey-source')) as CopySource;
  const { differs } = await completePass(context, { kind: 'Last', closes: true, comparesAll: !tracksChanges });
  if (differs) await completePass(context, { kind: 'Last', closes: true, isRepeated: true });
}

/**
 * Copies the operation's source to the staging directory of its target, and goes on with what an earlier attempt has left there.
 * With `isFinal` the new files can be installed afterwards. A move must have fenced its source for that; a clone is copied from one
 * steady view of its source.
 */
export async function copyVolume(context: StepContext, { isFinal }: { readonly isFinal: boolean }): Promise<undefined> {
  if (!isFinal) await copyLive(context);
  else if (context.operation.type === 'Move') await copyRest(context);
  else
    await completePass(context, {
      kind: 'Live',
      closes: true,
      comparesAll: true,
      ...(await checkNodes(context)),
    });
}
