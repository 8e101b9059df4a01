/** Keeps a command that changes something only if the server accepts its dry run, and the result has no new fault. */

import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { DryRunRequest_Verb } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ControlClient } from '../client/services.ts';
import { typedName } from '../objects/objects.ts';
import { nameOf, type Remedy, type TracedCause, type Write } from './explanation.ts';
import type { Suppose, Supposed } from './what-if.ts';

const timeoutMs = 15_000;
/** The text shows ten causes. */
const maxRemedies = 20;

const verbs: Readonly<Record<Write['verb'], DryRunRequest_Verb>> = {
  create: DryRunRequest_Verb.CREATE,
  delete: DryRunRequest_Verb.DELETE,
  merge: DryRunRequest_Verb.MERGE_PATCH,
  json: DryRunRequest_Verb.JSON_PATCH,
  strategic: DryRunRequest_Verb.STRATEGIC_MERGE_PATCH,
};

async function tryWrite(client: ControlClient, { verb, object, body }: Write): Promise<Supposed> {
  const request = {
    resource: typedName(object).split('/')[0] ?? '',
    namespace: object.metadata?.namespace ?? '',
    name: object.metadata?.name ?? '',
    verb: verbs[verb],
    body: Buffer.from(JSON.stringify(body ?? {})),
  };
  const answer = await client.dryRun(request, { timeoutMs });
  const state = verb === 'delete' ? null : (JSON.parse(answer.body.toString('utf8')) as KubernetesObject);
  return { name: nameOf(object), state };
}

export const refusalText = (error: unknown): string => `its dry run failed: ${errorMessage(error)}`;

/** Returns why the command must not be offered, if so. */
async function objectionTo({ writes }: Remedy, client: ControlClient, suppose: Suppose): Promise<string | undefined> {
  const states: Supposed[] = [];
  try {
    for (const write of writes) states.push(await tryWrite(client, write));
  } catch (error) {
    return refusalText(error);
  }
  const [added] = (await suppose(states)).added;
  return added && `it would lead to another fault: ${added.summary}`;
}

export async function withTriedCommands(
  causes: readonly TracedCause[],
  client: ControlClient,
  suppose: Suppose,
): Promise<TracedCause[]> {
  const objections = new Map<string, string | undefined>();
  const tried: TracedCause[] = [];
  for (const cause of causes) {
    const { command } = cause;
    if (typeof command !== 'object' || command.isTried) {
      tried.push(cause);
      continue;
    }
    if (!objections.has(command.line))
      objections.set(
        command.line,
        objections.size < maxRemedies ? await objectionTo(command, client, suppose) : 'ask about this object alone',
      );
    const objection = objections.get(command.line);
    tried.push(
      objection === undefined
        ? { ...cause, command: { ...command, isTried: true } }
        : { ...cause, command: undefined, evidence: [...cause.evidence, `no command is offered: ${objection}`] },
    );
  }
  return tried;
}
