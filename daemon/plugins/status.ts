import type { ComponentStatus } from '../lib/components/component.ts';
import { describeFault } from './fault.ts';

/** A row of `balsactl plugin list`. The control API's message `Plugin` describes the fields. */
export interface PluginStatus {
  readonly name: string;
  readonly state: 'loading' | 'running' | 'failing' | 'restarting' | 'outdated' | 'degraded' | 'failed';
  readonly hooks: string[];
  readonly failurePolicy: string;
  readonly digest: string;
  readonly restarts: number;
  readonly memoryMib: number;
  readonly error: string;
  readonly errorLocation: string;
  readonly errorUnixSeconds: bigint;
}

/** A plug-in is never a `failed` component: that would fail `/readyz` and take the server out of its load balancer. */
export function componentOf({ name, state, restarts, error, errorLocation }: PluginStatus): ComponentStatus {
  const cause = describeFault({ message: error, location: errorLocation });
  if (state === 'running' || state === 'loading')
    return { name, state: state === 'running' ? state : 'starting', restarts, message: cause };
  // A failing plugin has loaded and runs: one bad object can make its hooks fail.
  const advisory = state === 'failing' && ({ isAdvisory: true } as const);
  return { name, state: 'unhealthy', restarts, message: `${state}: ${cause}`, ...advisory };
}

/** The row of a file, or of the directory, that cannot be used at all. */
export const problemRow = (name: string, error: string): PluginStatus => ({
  name,
  state: 'failed',
  hooks: [],
  failurePolicy: '',
  digest: '',
  restarts: 0,
  memoryMib: 0,
  error,
  errorLocation: '',
  errorUnixSeconds: 0n,
});
