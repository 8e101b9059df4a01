import type { Node, NodeCondition } from '../types/core-v1.ts';

export const duplicateConditionType = 'DuplicateMachine';

/** The condition that says that a second machine has this Node's name and keys, while it is true. */
export const duplicateConditionOf = (node: Node): NodeCondition | undefined =>
  node.status?.conditions?.find(({ type, status }) => type === duplicateConditionType && status === 'True');
