import type { ComponentTable } from '../lib/components/component.ts';
import { agentComponents, hostComponents } from './agent-components.ts';
import { leaderAgentComponents, leaderComponents } from './leader-components.ts';
import type { NodeEnv, NodeParts } from './node-env.ts';
import { controlComponents, serverComponents } from './server-components.ts';

/**
 * Everything that starts and stops on a node. Rows start in this order, and stop in reverse. `needs` says more than the order does:
 * a row also restarts with the rows that it needs.
 */
export const nodeComponents = {
  ...hostComponents,
  ...serverComponents,
  ...leaderComponents,
  ...controlComponents,
  ...agentComponents,
  ...leaderAgentComponents,
} satisfies ComponentTable<NodeParts, NodeEnv>;
