import type { Node, Taint } from '../../apimachinery/types/core-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { Logger } from '../../lib/logger.ts';
import { timeSlicesIfLong } from '../../lib/time-slices.ts';
import type { ControllerContext } from '../controller-context.ts';
import { objectKey } from '../object-key.ts';
import { readinessOf } from './node-health.ts';
import { noExecuteTaints, writeTaints } from './node-taints.ts';
import { readFresh } from './read-fresh.ts';
import { EvictionLimiter, evictionRates, zoneOf } from './zone-disruption.ts';

/** Gives nodes that are not ready their NoExecute taint, as fast as the state of their zone allows, and takes it off the others. */
export class NoExecuteTainter {
  readonly #context: ControllerContext;
  readonly #logger: Logger;
  readonly #limiter: EvictionLimiter;
  /** The names of the nodes whose NoExecute taint is from before this controller's start, and not yet confirmed. */
  #inherited: Set<string | undefined> | undefined;

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#logger = context.logger;
    this.#limiter = new EvictionLimiter(context.settings.nodeMonitorPeriodMs);
  }

  /** To be called once in a monitor period. */
  async pass(all: readonly Node[]): Promise<void> {
    const { allDown, rateOf } = evictionRates(all, this.#context.settings.evictionLimits);
    this.#inherited ??= new Set(all.map(({ metadata }) => metadata.name));
    const slices = timeSlicesIfLong(all);
    for (const node of all) {
      if (slices?.isOver()) await slices.yield();
      const rate = rateOf(zoneOf(node));
      const isTainted = noExecuteTaints(node, 'True', this.#context.now()) !== undefined;
      if (rate > 0 || !isTainted) this.#inherited.delete(node.metadata.name);
      // After a power cut, taints from before it must not empty a zone of which most is still off.
      const isSpared = allDown || this.#inherited.has(node.metadata.name);
      await this.#sync(node, rate, isSpared).catch((err: unknown) =>
        this.#logger.warn({ err, node: node.metadata.name }, 'cannot update the taints of a node'),
      );
    }
  }

  async #sync(cached: Node, rate: number, isSpared: boolean): Promise<void> {
    const { client, clock } = this.#context;
    const zone = zoneOf(cached);
    const nowMs = clock.elapsed();
    const adds = (node: Node, taints: Taint[]): boolean => taints.length > (node.spec?.taints ?? []).length;
    const changeOf = (node: Node): Taint[] | undefined => {
      const readiness = isSpared ? 'True' : readinessOf(node);
      // A node that has just registered has a while to say how it is.
      const taints = readiness && noExecuteTaints(node, readiness, this.#context.now());
      return taints && adds(node, taints) && !this.#limiter.mayTake(zone, rate, nowMs) ? undefined : taints;
    };
    if (changeOf(cached) === undefined) return;
    const node = await readFresh(client, nodes, objectKey(cached));
    const taints = node && changeOf(node);
    if (node === undefined || taints === undefined) return;
    if ((await writeTaints(client, node, taints)) && adds(node, taints)) this.#limiter.took(zone, rate, nowMs);
  }
}
