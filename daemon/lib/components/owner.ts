// A component passes its logger to all of its code, so `logger.owner` is how that code reports to the component.
// AsyncLocalStorage would do the same, but would slow every request.

import type { Report } from './component.ts';

export interface HealthCheck {
  /** Returns a message if the component is unhealthy. */
  readonly problem?: () => Report;
  /** Returns a present failure, lasting or not. The component's own message may repeat its error, so this gives the cause. */
  readonly failure?: () => Report;
  /** Returns a message if the component has to work without some feature. The component still counts as running. */
  readonly warning?: () => Report;
}

export interface Uncaught {
  readonly err: unknown;
  readonly origin: 'uncaught exception' | 'unhandled rejection';
}

/** A running component, as its loops, informers and supervisors see it. Each start of the component has a new one. */
export interface Owner {
  /** The component's status shows the first message that one of these checks returns. */
  readonly healthChecks: Set<HealthCheck>;
  readonly onUncaught: (uncaught: Uncaught) => void;
}
