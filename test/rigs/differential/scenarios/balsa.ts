import { setImmediate as nextTurn } from 'node:timers/promises';
import type { TestingPair } from '../../../../daemon/api/testing/certificates.ts';
import type { TestingServer } from '../../../../daemon/api/testing/server.ts';
import type { Identity } from '../../../../daemon/apimachinery/identity.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { createSharedInformers } from '../../../../daemon/client/shared-informers.ts';
import { startControllers } from '../../../../daemon/controllers/controllers.ts';
import { discoveryOf } from '../../../../daemon/controllers/served-resources.ts';
import { createLogger } from '../../../../daemon/lib/logger.ts';
import { ManualClock } from '../../../../daemon/lib/testing/manual-clock.ts';
import { serviceAccount, systemUser } from '../../../../daemon/node/identities.ts';
import { startScheduler } from '../../../../daemon/scheduler/scheduler.ts';
import { type ControlPlane, settings } from './control-plane.ts';
import { loggingPlugins, type NodeScore } from './node-scores.ts';
import type { Scenario } from './scenario.ts';

const clockStepMs = 50;
/** Turns of the event loop without a request, after which all that a write has set off is done. */
const idleTurns = 8;
const minuteMs = 60_000;

/** Our scheduler and controllers, each with its own identity, on a clock that advances only while they are idle. */
export class BalsaControlPlane implements ControlPlane {
  // Near the real time, by which certificates are issued.
  readonly clock = new ManualClock(Math.ceil(Date.now() / minuteMs + 1) * minuteMs);
  readonly #requests = new Set<Promise<unknown>>();
  #idleTurns = 0;
  scores?: () => readonly NodeScore[];

  async sleep(ms: number): Promise<void> {
    await this.#idle();
    for (let left = ms; left > 0; left -= clockStepMs) {
      this.clock.advance(Math.min(left, clockStepMs));
      await this.#idle();
    }
  }

  track(client: ApiClient): ApiClient {
    return new Proxy(client, {
      get: (target, key) => {
        const value = Reflect.get(target, key);
        return typeof value === 'function' ? (...args: unknown[]) => this.#count(value.apply(target, args)) : value;
      },
    });
  }

  async start({ api }: TestingServer, ca: TestingPair, scenario: Scenario): Promise<() => Promise<void>> {
    const { clock } = this;
    const logger = createLogger('control-plane', process.env['BALSA_LOG_LEVEL'] ?? 'silent');
    const clientFor = (identity: Identity): ApiClient => this.track(api.clientFor(identity));
    const client = clientFor(systemUser('kube-scheduler'));
    const schedulerInformers = createSharedInformers(client, logger, { clock });
    const informers = createSharedInformers(clientFor(systemUser('kube-controller-manager')), logger, { clock });
    const scores: NodeScore[] = [];
    this.scores = () => scores;
    const scoring = scenario.comparesScores && { plugins: loggingPlugins(scores) };
    const scheduler = await startScheduler({ client, informers: schedulerInformers, logger, clock, ...scoring });
    const controllers = await startControllers({
      ...settings,
      clientFor: (name) => clientFor(serviceAccount(name)),
      informers,
      logger,
      clock,
      rootCa: ca.cert,
      signingCa: ca,
      signToken: (claims) => this.#count(api.signToken(claims)),
      ...discoveryOf(api),
    });
    return async () => {
      for (const part of [scheduler, controllers, schedulerInformers, informers]) await part.stop();
    };
  }

  #count<T>(result: T): T {
    if (!(result instanceof Promise)) return result;
    const ended = Promise.allSettled([result]).then(() => {
      this.#requests.delete(ended);
      this.#idleTurns = 0;
    });
    this.#requests.add(ended);
    return result;
  }

  async #idle(): Promise<void> {
    for (this.#idleTurns = 0; this.#idleTurns < idleTurns; this.#idleTurns++) {
      await nextTurn();
      await Promise.all(this.#requests);
    }
  }
}
