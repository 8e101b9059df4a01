import type { TestingPair } from '../../../../daemon/api/testing/certificates.ts';
import type { TestingServer } from '../../../../daemon/api/testing/server.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import type { Clock } from '../../../../daemon/lib/clock.ts';
import type { NodeScore } from './node-scores.ts';
import type { Scenario } from './scenario.ts';

/** What both sides are configured with. Nodes time out sooner than by default, because upstream runs in real time. */
export const settings = {
  clusterPodCidr: '10.244.0.0/16',
  nodeMonitorGraceMs: 10_000,
  nodeStartupGraceMs: 15_000,
  nodeMonitorPeriodMs: 1000,
} as const;

/** A scheduler and controllers, upstream's or ours, and the time that they run in. */
export interface ControlPlane {
  readonly clock: Clock;
  /** What the scheduler has scored so far. `start` sets it. */
  scores?: () => readonly NodeScore[];
  /** Lets `ms` pass on `clock`. */
  sleep(ms: number): Promise<void>;
  /** Returns a client during whose requests a manual clock stands still. */
  track(client: ApiClient): ApiClient;
  /** Returns the function that stops them. */
  start(server: TestingServer, ca: TestingPair, scenario: Scenario): Promise<() => Promise<void>>;
}
