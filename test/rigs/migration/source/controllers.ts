import { setTimeout as delay } from 'node:timers/promises';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { errorMessage } from '../../../../daemon/lib/errors.ts';
import type { ServerProcess } from '../../../bench/common/processes.ts';
import { deployAddons } from './addons.ts';
import { reconcileHelmCharts } from './helm-charts.ts';
import { writeNodeHosts } from './node-marks.ts';
import { reconcileLoadBalancers } from './service-lb.ts';

/** The node on which a part of the source runs. */
export interface Server {
  readonly name: string;
  readonly address: string;
  /** For logs and scratch files. */
  readonly directory: string;
  readonly client: ApiClient;
  /** The values of `--disable`. */
  readonly disabled: readonly string[];
  /** The version that a controller has last applied of each of its inputs. */
  readonly applied: Map<string, string>;
  helm(args: readonly string[]): Promise<unknown>;
  start(name: string, command: readonly string[]): Promise<ServerProcess>;
}

type Controller = (server: Server) => Promise<void>;

const pollMs = 2000;
const maxBackoffMs = 60_000;

export const leaderControllers: readonly Controller[] = [
  deployAddons,
  reconcileHelmCharts,
  reconcileLoadBalancers,
  writeNodeHosts,
];

/** Does the work of k3s's own controllers. Returns the function that stops them. */
export function runControllers(server: Server, controllers: readonly Controller[]): () => Promise<void> {
  const stop = new AbortController();
  const loops = controllers.map(async (controller) => {
    for (let failures = 0; ;) {
      try {
        await controller(server);
        failures = 0;
      } catch (error) {
        if (failures++ === 0) console.error(`${controller.name}: ${errorMessage(error)}`);
      }
      await delay(Math.min(pollMs * 2 ** failures, maxBackoffMs), undefined, { signal: stop.signal });
    }
  });
  return async () => {
    stop.abort();
    await Promise.allSettled(loops);
  };
}
