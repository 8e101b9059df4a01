import type { KubernetesObject } from '../../../../daemon/apimachinery/resource.ts';

export type Path = readonly (string | number)[];

/** The attributes of a SubjectAccessReview. */
export type Right = Readonly<{
  verb: string;
  path?: string;
  group?: string;
  resource?: string;
  subresource?: string;
  name?: string;
}>;

export function leavesOf(value: unknown, path: Path = []): [Path, unknown][] {
  if (typeof value !== 'object' || value === null) return [[path, value]];
  return Object.entries(value).flatMap(([key, field]) =>
    leavesOf(field, [...path, Array.isArray(value) ? Number(key) : key]),
  );
}

export const rightsOf = (role: KubernetesObject | undefined): Right[] =>
  (role?.rules ?? []).flatMap(
    ({ verbs, apiGroups = [], resources = [], resourceNames = [undefined], nonResourceURLs = [] }) => {
      const targets = resources.flatMap((both) => {
        const [resource, subresource] = both.split('/');
        return apiGroups.flatMap((group) => resourceNames.map((name) => ({ group, resource, subresource, name })));
      });
      return verbs.flatMap((verb) =>
        [...targets, ...nonResourceURLs.map((path) => ({ path }))].map((target) => ({ verb, ...target })),
      );
    },
  );

/** Returns an object as statements that depend neither on the order of its lists, nor on how its rules are grouped. */
export function factsOf(object: KubernetesObject | undefined): string[] {
  if (object === undefined) return ['deleted'];
  const { apiVersion, kind, metadata, status, rules, ...fields } = object;
  const leaves = leavesOf({ ...fields, labels: metadata.labels ?? {}, annotations: metadata.annotations ?? {} })
    .map(([path, value]) => [path.filter((key) => typeof key === 'string').join('.'), value])
    .filter(([path]) => !/objectset\.rio\.cattle\.io|timeAdded/.test(path))
    .flatMap(([path, value]) => `${value}`.split('\n').map((line) => `${path}=${line.trim()}`));
  return [...leaves, ...rightsOf(object).map((right) => `rules=${JSON.stringify(right)}`)];
}

export const without = (all: readonly string[], others: readonly string[]): string[] =>
  all.filter((fact) => !others.includes(fact));
