import type { ControlClient } from '../client/services.ts';
import { deletionLosses } from '../losses/deletion.ts';
import { nodePodLosses, rolloutLosses } from '../losses/pods.ts';
import { type Loss, textOfLoss } from '../losses/report.ts';
import { scaleLosses } from '../losses/update.ts';
import type { Parameters } from './http-server.ts';
import { type Located, textIn, wholeNumberIn } from './parameters.ts';

function findLosses(client: ControlClient, { reference }: Located, parameters: Parameters): Promise<Loss[]> {
  switch (textIn(parameters, 'action')) {
    case 'delete':
      return deletionLosses(client, reference);
    case 'drain':
      return nodePodLosses(client, reference.name);
    case 'rollout':
      return rolloutLosses(client, reference);
    case 'scale':
      return scaleLosses(client, reference, wholeNumberIn(parameters, 'replicas'));
    default:
      throw new Error('action: expected delete, drain, rollout or scale');
  }
}

/** Returns what an action would remove, for the dialog that asks about it. */
export const lossesOfAction = async (
  client: ControlClient,
  located: Located,
  parameters: Parameters,
): Promise<string[]> => (await findLosses(client, located, parameters)).map(textOfLoss);
