import type { Deployment } from '../../daemon/apimachinery/types/apps-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { get, type ObjectReference, patch } from './objects.ts';
import { isCurrent, type Revision, revisionsOf, undoPatch, undoTarget } from './rollout.ts';

export class NoDeploymentError extends Error {
  override readonly name = 'NoDeploymentError';
  readonly kind: string;

  constructor(kind: string) {
    super(`this command takes only Deployments, and the object is a ${kind}`);
    this.kind = kind;
  }
}

export async function deploymentOf(client: ControlClient, reference: ObjectReference): Promise<Deployment> {
  const object = await get<Deployment>(client, reference);
  if (object.kind !== 'Deployment') throw new NoDeploymentError(String(object.kind));
  return object;
}

export async function historyOf(client: ControlClient, deployment: Deployment): Promise<readonly Revision[]> {
  const namespace = deployment.metadata.namespace ?? '';
  return revisionsOf(deployment, await apiOf(client, { isExact: true }).items(resources.replicasets, { namespace }));
}

/** Returns the object's name, as in `deployment.apps/web`. */
export async function scaleWorkload(
  client: ControlClient,
  reference: ObjectReference,
  replicas: number,
): Promise<string> {
  return (await patch(client, reference, { spec: { replicas } }, { type: 'merge', subresource: 'scale' })).object;
}

/** A new annotation on the template makes it another one, so every pod is replaced. Returns the object's name. */
export async function restartWorkload(client: ControlClient, reference: ObjectReference): Promise<string> {
  const restartedAt = new Date().toISOString().replace(/\.\d+Z$/, 'Z');
  const annotations = { 'kubectl.kubernetes.io/restartedAt': restartedAt };
  const { object, body } = await patch(client, reference, { spec: { template: { metadata: { annotations } } } });
  // The server drops the field of a kind that has none.
  if (JSON.parse(body.toString('utf8')).spec?.template === undefined)
    throw new Error(`${object} cannot be restarted: name a Deployment, DaemonSet or StatefulSet`);
  return object;
}

export interface Rollback {
  readonly object: string;
  /** `skipped`: the Deployment has that revision's template already. */
  readonly outcome: 'rolled back' | 'skipped';
  readonly revision: number;
}

/** Gives a Deployment the template of revision `wanted`, or else of the one before the last. */
export async function rollBack(
  client: ControlClient,
  reference: ObjectReference,
  wanted: number | undefined,
): Promise<Rollback> {
  const deployment = await deploymentOf(client, reference);
  if (deployment.spec.paused === true)
    throw new Error('you cannot rollback a paused deployment; resume it first with: balsactl rollout resume');
  const target = undoTarget(reference.name, await historyOf(client, deployment), wanted);
  if (isCurrent(deployment, target))
    return { object: `deployment.apps/${reference.name}`, outcome: 'skipped', revision: target.number };
  const { object } = await patch(client, reference, undoPatch(deployment, target), { type: 'json' });
  return { object, outcome: 'rolled back', revision: target.number };
}
