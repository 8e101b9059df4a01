import type { DataSteps } from './steps.ts';

/** The steps that adopt or discard a copy of a volume on another node. */
export const secondCopySteps: DataSteps = {
  'Adopt/Install': async ({ runJob, operation }) => void (await runJob(operation.target.node, 'adopt-copy')),
  async 'Discard/Discard'({ runJob, operation: { source, target } }) {
    await runJob(source.node, 'discard-copy', await runJob(target.node, 'identify'));
    return undefined;
  },
};
