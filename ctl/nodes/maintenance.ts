// Cordons and drains a node, for the command line and the console.

import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { describeVolumes } from '../../daemon/volumes/entries/control-api/for-balsactl.ts';
import { Departure, type DrainNodeRequest } from '../../proto/generated/balsa/control/v1/nodes.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient, NodesClient } from '../client/services.ts';
import { askObstacles } from '../cluster/node-obstacles.ts';
import { volumesOn } from '../volumes/move-all.ts';

export const defaultDrainSeconds = 120;

/** Cordons or uncordons a node. Returns false if the node was already in that state. */
export async function setUnschedulable(client: ControlClient, node: string, unschedulable: boolean): Promise<boolean> {
  const api = apiOf(client);
  const { spec } = await api.get(resources.nodes, { name: node });
  if ((spec?.unschedulable ?? false) === unschedulable) return false;
  const change = { spec: { unschedulable: unschedulable || null } };
  await api.patch(resources.nodes, { name: node }, change, { type: 'merge' });
  return true;
}

/**
 * Cordons a node and moves its pods. Rejects if pods are left. Returns a description of the volumes that remain on the
 * node, or an empty string if there are none.
 */
export async function drainNode(
  client: NodesClient,
  request: DrainNodeRequest,
  warn: (text: string) => void,
): Promise<string> {
  const { node, seconds, force } = request;
  const { obstacles, whyUnknown } = await askObstacles(client, { node, departure: Departure.DRAIN });
  if (whyUnknown !== undefined) warn(`not checked whether ${node} may go now: ${whyUnknown}`);
  for (const { reason, message } of obstacles) {
    const isOverruled = force && reason !== 'DisruptionBudget';
    warn(`${message}; ${isOverruled ? 'the drain goes on' : `the drain waits up to ${seconds} s for that`}`);
  }

  const { left, warnings, replacesFirst } = await client.drain(request);
  if (!replacesFirst) warn('no pod waited for its replacement, because fast-failover is off');
  for (const warning of warnings) warn(warning);
  if (left.length > 0) throw new Error(`pods are left on ${node} after ${seconds} s: ${left.join(', ')}`);
  const volumes = await volumesOn(client, node);
  return volumes.length === 0 ? '' : describeVolumes(volumes);
}
