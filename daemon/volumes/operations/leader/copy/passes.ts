// The sequence of rsync passes that copies a volume. The caller supplies the sender and the receiver, as `CopyEnds`.
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs } from '../../../../lib/backoff.ts';
import type { CopyPass, CopySize, CopySource, PassResult } from '../../rules/copy-pass.ts';
import type { Progress } from '../../rules/operation.ts';
import { StepFailed } from '../node-jobs.ts';

export interface CopyEnds {
  readonly signal: AbortSignal;
  surveySource(input?: { readonly measures: true }): Promise<CopySource>;
  /** Rejects unless the files fit on the target. Returns how many bytes an earlier attempt has already copied there. */
  surveyTarget(size: CopySize | undefined): Promise<unknown>;
  /**
   * Runs one rsync pass, and returns the receiver's result. Its `interruption` is set if the sender or the receiver was
   * interrupted.
   */
  runPass(pass: CopyPass): Promise<PassResult>;
  report(progress: Progress): Promise<void>;
}

/** How often in a row one pass may be interrupted while both nodes answer. */
const maxInterruptions = 5;
const retryLimits = { initialMs: 100, maxMs: 2000 };
/** A `Bulk` pass that has transferred this much counts as progress, even if it was interrupted. */
const progressBytes = 16 << 20;
/**
 * If a live pass takes longer than this, the pods may have changed much meanwhile, so another pass is made before they
 * are stopped.
 */
const longPassMs = 1000;
const maxCatchUps = 5;

async function completePass(ends: CopyEnds, pass: CopyPass): Promise<PassResult> {
  for (let interruptions = 1; ; interruptions++) {
    const result = await ends.runPass(pass);
    if (result.interruption === undefined) return result;
    if (pass.kind === 'Bulk' && Number(result.receivedBytes) > progressBytes) interruptions = 0;
    if (interruptions === maxInterruptions) throw new StepFailed(result.interruption);
    await sleep(backoffMs(interruptions, retryLimits), undefined, { signal: ends.signal });
  }
}

/** Refuses a copy that cannot succeed. Returns the settings of its first pass. */
async function checkEnds(ends: CopyEnds): Promise<{ progress: Progress; compresses: boolean }> {
  const { size, isSparse } = await ends.surveySource({ measures: true });
  const staged = await ends.surveyTarget(size);
  const progress = { doneBytes: Number(staged) || 0, totalBytes: Number(size?.usedBytes) || 0 };
  return { progress, compresses: isSparse === true };
}

export async function copyBulk(ends: CopyEnds): Promise<void> {
  const { progress, compresses } = await checkEnds(ends);
  await completePass(ends, { kind: 'Bulk', progress, compresses });
  await ends.report({ ...progress, doneBytes: progress.totalBytes });
}

async function repeatLivePasses(ends: CopyEnds, progress?: Progress): Promise<void> {
  let previousMs = Number.POSITIVE_INFINITY;
  for (let catchUps = 0; catchUps <= maxCatchUps; catchUps++) {
    const { transferMs = 0 } = await completePass(ends, { kind: 'Live', ...(progress && { progress }) });
    // Stop when a pass is short, or when the pods write so fast that the passes no longer get shorter.
    if (transferMs < longPassMs || transferMs > previousMs * 0.75) return;
    previousMs = transferMs;
  }
}

/** Copies a source that may be written to, so that little is left for `copyRest`. */
export async function copyLive(ends: CopyEnds): Promise<void> {
  await copyBulk(ends);
  await repeatLivePasses(ends);
}

/** As `copyLive`, within one node. No connection can break there, so no `Bulk` pass is needed. */
export async function copyLiveLocally(ends: CopyEnds): Promise<void> {
  await repeatLivePasses(ends, (await checkEnds(ends)).progress);
}

/** Completes the copy of a source that nothing writes to. The new files can be installed afterwards. */
export async function copyRest(ends: CopyEnds): Promise<void> {
  const { tracksChanges } = await ends.surveySource();
  const { differs } = await completePass(ends, { kind: 'Last', closes: true, comparesAll: !tracksChanges });
  if (differs) await completePass(ends, { kind: 'Last', closes: true, isRepeated: true });
}

/** Copies the source in one pass, from a point-in-time copy. The new files can be installed afterwards. */
export async function copyInOnePass(ends: CopyEnds): Promise<void> {
  await completePass(ends, { kind: 'Live', closes: true, comparesAll: true, ...(await checkEnds(ends)) });
}
