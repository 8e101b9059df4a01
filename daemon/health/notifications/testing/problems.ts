import { askWhy, lostNodeKind, type Problem } from '../../problem.ts';

export const problem = (id: string, more: Partial<Problem> = {}): Problem => ({
  id,
  kind: 'Test',
  object: { kind: 'Cluster', name: id },
  level: 'down',
  summary: id,
  cause: 'a test',
  next: { advice: 'look' },
  ...more,
});

export function workload(namespace: string, name: string, more: Partial<Problem> = {}): Problem {
  const object = { kind: 'Deployment', name, namespace };
  return problem(`${namespace}/${name}`, { object, namespace, next: askWhy(object), mayFollowLostNode: true, ...more });
}

export const lostNode = problem('node/a', { kind: lostNodeKind });
