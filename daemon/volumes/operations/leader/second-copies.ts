import type { DataSteps } from './steps.ts';

/**
 * The steps for a second copy of a volume's directory on another node: `Adopt` makes that copy the volume, and
 * `Discard` deletes it.
 */
export const secondCopySteps: DataSteps = {
  'Adopt/Install': async ({ runJob, operation }) => void (await runJob(operation.target.node, 'adopt-copy')),
  async 'Discard/Discard'({ runJob, operation: { source, target } }) {
    await runJob(source.node, 'discard-copy', await runJob(target.node, 'identify'));
    return undefined;
  },
};
