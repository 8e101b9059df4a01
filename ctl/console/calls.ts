import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ObjectReference } from '../objects/objects.ts';
import { isCurrent } from '../objects/rollout.ts';
import { deploymentOf, historyOf, restartWorkload, rollBack, scaleWorkload } from '../objects/workload-actions.ts';
import { changesOf } from './changes.ts';
import { diagnose } from './diagnosis.ts';
import type { Parameters } from './http-server.ts';
import { referenceTo, targetIn } from './kinds.ts';
import type { Calls } from './protocol.ts';

const referenceIn = (parameters: Parameters): ObjectReference => referenceTo(targetIn(parameters));

function wholeNumber(parameters: Parameters, name: string): number {
  const value = parameters[name];
  if (typeof value !== 'number' || !Number.isInteger(value) || value < 0)
    throw new Error(`${name}: expected a whole number`);
  return value;
}

/** What the page can ask for and do. The API server decides whether the user may. */
export const callsOf = (
  client: ControlClient,
): { readonly [Name in keyof Calls]: (parameters: Parameters) => Promise<Calls[Name]['reply']> } => ({
  why: (parameters) => diagnose(client, targetIn(parameters)),
  history: (parameters) =>
    changesOf(client, targetIn(parameters), {
      showSecrets: parameters['reveal'] === true,
      withoutStatus: parameters['withStatus'] !== true,
    }),
  async revisions(parameters) {
    const deployment = await deploymentOf(client, referenceIn(parameters));
    const revisions = (await historyOf(client, deployment)).map((revision) => ({
      number: revision.number,
      images: (revision.template.spec?.containers ?? []).map(({ image }) => image).join(', '),
      cause: revision.changeCause === '<none>' ? '' : revision.changeCause,
      current: isCurrent(deployment, revision),
    }));
    return { revisions: revisions.reverse() };
  },
  async scale(parameters) {
    const replicas = wholeNumber(parameters, 'replicas');
    return { done: `${await scaleWorkload(client, referenceIn(parameters), replicas)} scaled to ${replicas}` };
  },
  restart: async (parameters) => ({ done: `${await restartWorkload(client, referenceIn(parameters))} restarted` }),
  async rollback(parameters) {
    const { object, outcome, revision } = await rollBack(
      client,
      referenceIn(parameters),
      wholeNumber(parameters, 'revision'),
    );
    return { done: `${object} ${outcome === 'skipped' ? 'is already at' : 'rolled back to'} revision ${revision}` };
  },
});
