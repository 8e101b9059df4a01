import { nodes } from '../../../../apimachinery/types/resources.ts';
import { whyNodeTakesNoVolume } from '../../rules/move-target.ts';
import { StepFailed } from '../node-jobs.ts';
import type { StepContext } from '../step-context.ts';
import type { DataSteps } from '../steps.ts';
import { copyVolume } from './copy-volume.ts';

/** The copy may have taken hours, so the target is checked again before any pod stops. */
export async function copyWhilePodsRun(context: StepContext): Promise<undefined> {
  await copyVolume(context, { isFinal: false });
  const problem = whyNodeTakesNoVolume(await context.client.get(nodes, { name: context.operation.target.node }));
  if (problem !== undefined) throw new StepFailed(problem);
}

export const moveSteps: DataSteps = {
  'Move/Fill': copyWhilePodsRun,
  'Move/Sync': (context) => copyVolume(context, { isFinal: true }),
};
