import { isForbidden, isNotFound } from '../client/errors.ts';
import { explainFailure } from '../command-line/exit-codes.ts';
import { UsageError } from '../command-line/usage-error.ts';

/** The target of a command: one object, or with an empty name all of a resource. */
export interface Target {
  readonly resource: string;
  readonly name: string;
}

/** The resources that `all` stands for: workloads and how they are reached. */
const workloads = [
  ...['pods', 'replicationcontrollers', 'services', 'daemonsets.apps', 'deployments.apps', 'replicasets.apps'],
  ...['statefulsets.apps', 'horizontalpodautoscalers.autoscaling', 'cronjobs.batch', 'jobs.batch'],
];

/** Reads `pods`, `pods,svc`, `all`, `pod web-0 web-1` and `pod/web-0 svc/web`, as kubectl does. */
export function parseTargets([types = '', ...names]: readonly string[]): Target[] {
  const all = [types, ...names];
  if (all.some((each) => each.includes('/')))
    return all.map((each) => {
      const [resource = '', name = '', ...rest] = each.split('/');
      if (resource === '' || name === '' || rest.length > 0 || resource.includes(','))
        throw new UsageError(`${each}: with one object as in deployment/web, all must be written as kind/name`);
      return { resource, name };
    });
  const resources = types.split(',').flatMap((type) => (type === 'all' ? workloads : type));
  if (resources.includes('')) throw new UsageError(`${types}: expected resources as in pods,services`);
  return resources.flatMap((resource) =>
    names.length === 0 ? { resource, name: '' } : names.map((name) => ({ resource, name })),
  );
}

/** Runs `work` for each target. One that is missing or forbidden is reported and sets the exit code, and the others still run. */
export async function forEachTarget<T extends Target>(
  targets: readonly T[],
  work: (target: T) => Promise<unknown>,
): Promise<{ readonly hasFailed: boolean }> {
  let failures = 0;
  for (const target of targets)
    await work(target).catch((error: unknown) => {
      const isOfTarget = isNotFound(error) || isForbidden(error);
      if (!isOfTarget || targets.length === 1) throw error;
      const code = explainFailure(error);
      if (failures++ === 0) process.exitCode = code;
    });
  return { hasFailed: failures > 0 };
}
