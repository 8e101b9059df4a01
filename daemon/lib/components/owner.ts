// A component passes its logger to all of its code, so `logger.owner` is how that code reports to the component.
// AsyncLocalStorage would do the same, but would slow every request.

export interface HealthCheck {
  /** Returns a message if the component is unhealthy. */
  readonly problem?: () => string | undefined;
  /** Returns a message if the component has to work without some feature. The component still counts as running. */
  readonly warning?: () => string | undefined;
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
