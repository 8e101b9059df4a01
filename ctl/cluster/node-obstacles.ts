// Asks a server whether a node may go now.

import { errorMessage } from '../../daemon/lib/errors.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import {
  Departure,
  type NodeObstacle,
  type NodeObstaclesRequest,
} from '../../proto/generated/balsa/control/v1/nodes.ts';
import type { NodesClient } from '../client/services.ts';

const answerTimeoutMs = 20_000;
const restartPollMs = 1000;

export interface ObstacleAnswer {
  readonly obstacles: readonly NodeObstacle[];
  /** Why there is no answer. The caller then says so, and goes on. */
  readonly whyUnknown?: string;
}

export async function askObstacles(client: NodesClient, request: NodeObstaclesRequest): Promise<ObstacleAnswer> {
  try {
    return await client.listObstacles(request, { timeoutMs: answerTimeoutMs });
  } catch (error) {
    return { obstacles: [], whyUnknown: errorMessage(error).split('\n')[0]! };
  }
}

/** Returns a sentence for each obstacle to a restart of the node's balsad. */
export async function obstaclesToRestart(
  client: NodesClient,
  node: string,
  warn: (text: string) => void,
): Promise<string[]> {
  const { obstacles, whyUnknown } = await askObstacles(client, { node, departure: Departure.RESTART });
  if (whyUnknown !== undefined) warn(`not checked whether the quorum needs ${node}: ${whyUnknown}`);
  return obstacles.map(({ message }) => message);
}

/** Rejects if the quorum still needs the server after `seconds`. */
export async function waitUntilServerMayRestart(
  client: NodesClient,
  node: string,
  seconds: number,
  warn: (text: string) => void,
): Promise<void> {
  const obstacles = await pollUntil(() => obstaclesToRestart(client, node, warn), {
    intervalMs: restartPollMs,
    timeoutMs: seconds * 1000,
    isDone: (found) => found.length === 0,
    onPending(found, index) {
      if (index === 0) warn(`${found.join('; ')}; the restart waits up to ${seconds} s, unless you add --force`);
    },
  });
  if (obstacles.length === 0) return;
  const ways = 'Run balsactl install later, or with --force to accept that the API pauses';
  throw new Error(`balsad is installed, but was not restarted: ${obstacles.join('; ')}. ${ways}`);
}
