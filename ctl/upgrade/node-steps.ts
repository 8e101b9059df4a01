import { createReadStream } from 'node:fs';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { retry } from '../../daemon/lib/retry.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import {
  UpgradeStep_Action as Action,
  NodeRelease,
  UpgradeStep,
} from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { exitCodeOf, exitCodes } from '../command-line/exit-codes.ts';
import { showProgress } from '../output/progress.ts';
import type { Archive } from './archive-file.ts';

export interface UpgradeContext {
  readonly send: (step: UpgradeStep) => Promise<NodeRelease>;
  /** `node` is empty for the whole cluster. */
  readonly report: (node: string, event: string, message: string) => void;
  readonly sleep: (ms: number) => Promise<void>;
  readonly elapsedMs: () => number;
  /** How long a node has to become healthy. */
  readonly timeoutSeconds: number;
}

export const pollIntervalMs = 1000;
/** How long a new release must stay healthy to be kept. */
const stableMs = 15_000;
/** Beyond the timeout: for two stops of balsad, and the start of the old release. */
const returnTimeoutMs = 180_000;
const maxRetries = 30;
const chunkBytes = 2 << 20;

export const isSwitching = ({ attempt }: NodeRelease): boolean =>
  ['armed', 'trying', 'keeping', 'returning'].includes(attempt?.phase ?? '');

export const whyReturned = (attempt: NodeRelease['attempt']): string =>
  attempt?.reason || 'of an error that it could not record: is its disk full?';

/** A node that does not answer has that as its problem. */
export async function describeNode({ send }: UpgradeContext, node: string): Promise<NodeRelease> {
  try {
    return await send(UpgradeStep.create({ node }));
  } catch (error) {
    if (exitCodeOf(error) === exitCodes.forbidden) throw error;
    return NodeRelease.create({ problems: [errorMessage(error)] });
  }
}

async function take({ send, sleep }: UpgradeContext, step: Partial<UpgradeStep>): Promise<void> {
  await retry(() => send(UpgradeStep.create(step)), {
    intervalMs: pollIntervalMs,
    maxAttempts: maxRetries + 1,
    sleep,
    isRetryable: (error) => hasStatus(error, grpcStatus.unavailable),
  }).catch((error: unknown) => {
    throw new Error(`${step.node}: ${errorMessage(error)}`);
  });
}

async function upload(context: UpgradeContext, node: string, { file, sha256, bytes }: Archive): Promise<void> {
  using progress = showProgress(node, () => bytes);
  let offset = 0n;
  for await (const chunk of createReadStream(file, { highWaterMark: chunkBytes })) {
    await take(context, { node, action: Action.UPLOAD, sha256, offset, chunk });
    offset += BigInt(chunk.length);
    progress.add(chunk.length);
  }
}

export async function sendArchive(context: UpgradeContext, node: string, archive: Archive): Promise<void> {
  context.report(node, 'sending', `sending ${archive.file}`);
  await upload(context, node, archive);
  context.report(node, 'unpacking', 'unpacking');
  await take(context, { node, action: Action.UNPACK, sha256: archive.sha256 });
}

export function startTrial(context: UpgradeContext, node: string, { sha256, version }: Archive): Promise<void> {
  context.report(node, 'restarting', `restarting with ${version}`);
  return take(context, { node, action: Action.TRY, sha256, timeoutSeconds: context.timeoutSeconds });
}

/** Confirms the new release once it has stayed healthy, and waits for the node's decision. Throws unless the node keeps it. */
export async function followTrial(context: UpgradeContext, node: string, { sha256 }: Archive): Promise<void> {
  const { elapsedMs, report } = context;
  const deadline = elapsedMs() + context.timeoutSeconds * 1000 + returnTimeoutMs;
  let healthySince: number | undefined;
  let reportedAt = elapsedMs();
  for (; ; await context.sleep(pollIntervalMs)) {
    const { attempt, version, problems, sha256: running } = await describeNode(context, node);
    const phase = attempt?.sha256 === sha256 ? attempt.phase : undefined;
    const [problem] = problems;
    const isLate = elapsedMs() > deadline;
    if (phase === 'kept') return report(node, 'upgraded', `runs ${version}`);
    if (phase === 'returned' && (problem === undefined || isLate))
      throw new Error(
        `${node} has returned to ${version}${problem ? ` (${problem})` : ''}, because ${whyReturned(attempt)}`,
      );
    if (isLate)
      throw new Error(
        `${node} has not come back (${problem ?? phase}): run journalctl -u balsa-upgrade -u balsad there`,
      );
    if (problem !== undefined && elapsedMs() - reportedAt >= stableMs) {
      report(node, 'waiting', `waiting: ${problem}`);
      reportedAt = elapsedMs();
    }
    const isHealthy = phase === 'trying' && running === sha256 && problem === undefined;
    healthySince = isHealthy ? (healthySince ?? elapsedMs()) : undefined;
    if (healthySince === undefined || elapsedMs() - healthySince < stableMs) continue;
    // Not retried: a confirmation must follow a fresh check.
    await context
      .send(UpgradeStep.create({ node, action: Action.CONFIRM, sha256 }))
      .catch((error: unknown) => report(node, 'waiting', `cannot confirm the release: ${errorMessage(error)}`));
  }
}
