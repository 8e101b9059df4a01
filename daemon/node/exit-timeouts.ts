import type { StopTimeouts } from '../lib/components/manager.ts';
import { agentComponents } from './agent-components.ts';
import { controlComponents } from './server-components.ts';

/** Less than the 15 s for which the store of a stopping server takes requests. */
const sharedTimeoutMs = 10_000;
/** What a row gets whose turn comes after that. */
const minimumTimeoutMs = 1000;

/**
 * The agent's rows and the control API stop before the controllers, the API server and the store. If one of them hung,
 * the controllers would run on without a store until the process gave up. So they share a deadline, which begins now.
 */
export function exitTimeouts(): StopTimeouts {
  const deadline = performance.now() + sharedTimeoutMs;
  return (row) =>
    row in agentComponents || row in controlComponents
      ? Math.max(deadline - performance.now(), minimumTimeoutMs)
      : undefined;
}
