// The leader's part in copying a volume between nodes. For each rsync pass, it connects a job on the source node to a
// job on the target.
import type { CopyPass, CopySource, PassResult } from '../../rules/copy-pass.ts';
import type { JobName } from '../../rules/step-table.ts';
import { StepFailed } from '../node-jobs.ts';
import type { StepContext } from '../step-context.ts';
import { type JobEnd, joinJobs } from './job-stream.ts';
import { type CopyEnds, copyInOnePass, copyLive, copyLiveLocally, copyRest } from './passes.ts';

/**
 * Runs one rsync pass, and returns the receiver's result. Its `interruption` is set if the sender or the receiver was
 * interrupted.
 */
async function runPass(context: StepContext, input: CopyPass): Promise<PassResult> {
  const { kubelets, operation, runJob, signal } = context;
  const { source, target, id } = operation;
  const endOn = (node: string, job: JobName): JobEnd<JobName> => ({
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

/**
 * Copies the operation's source to the staging directory on its target, and resumes from what an earlier attempt has left there.
 * With `isFinal`, the copy is complete afterwards and can be installed. For a move, that requires that the source is already
 * fenced, so that no pod writes to it. A clone is read in one pass, from a point-in-time copy of the source.
 */
export async function copyVolume(
  context: StepContext,
  { isFinal, acceptsLive }: { readonly isFinal: boolean } & Pick<CopyPass, 'acceptsLive'>,
): Promise<undefined> {
  const { operation, runJob, signal } = context;
  const isLocal = operation.type === 'Convert';
  const ends: CopyEnds = {
    signal,
    surveySource: (input) => runJob(operation.source.node, 'survey-source', input) as Promise<CopySource>,
    surveyTarget: (size) => runJob(operation.target.node, 'survey-target', size),
    runPass: (pass) =>
      isLocal
        ? (runJob(operation.target.node, 'copy-locally', pass) as Promise<PassResult>)
        : runPass(context, { ...pass, ...(acceptsLive && { acceptsLive }) }),
    report: (progress) => context.report({ progress }),
  };
  if (!isFinal) await (isLocal ? copyLiveLocally(ends) : copyLive(ends));
  else await (operation.type === 'Clone' ? copyInOnePass(ends) : copyRest(ends));
}
