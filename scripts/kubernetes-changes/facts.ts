// Each function reads one subject from a source tree of Kubernetes, as lines that can be compared with another tree's.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import type { ClusterRole, ClusterRoleBinding } from '../../daemon/apimachinery/types/rbac-v1.ts';
import { readSwagger } from '../kubernetes-api/generate.ts';
import { resourcesOf } from '../kubernetes-api/resources.ts';

const readYaml = <T>(tree: string, file: string): T => parse(readFileSync(join(tree, file), 'utf8'));

export const isStable = (name: string): boolean => !/v\d+(alpha|beta)\d/.test(name);

interface Gate {
  readonly name: string;
  /** Oldest first. */
  readonly versionedSpecs: readonly { readonly default: boolean }[];
}

/** Whether each feature gate is on by default. */
export function gates(tree: string): Map<string, boolean> {
  const all = readYaml<Gate[]>(tree, 'test/compatibility_lifecycle/reference/versioned_feature_list.yaml');
  return new Map(all.map(({ name, versionedSpecs }) => [name, versionedSpecs.at(-1)?.default === true]));
}

export function resources(tree: string): string[] {
  return Object.entries(resourcesOf(readSwagger(tree).paths))
    .flatMap(([name, { sub = {} }]) => [name, ...Object.keys(sub).map((subresource) => `${name}/${subresource}`)])
    .filter(isStable);
}

export function fields(tree: string): string[] {
  return Object.entries(readSwagger(tree).definitions)
    .filter(([name]) => isStable(name))
    .flatMap(([name, { properties = {} }]) =>
      Object.keys(properties).map((field) => `${name.split('.').slice(-3).join('.')}.${field}`),
    );
}

/** Without the labels in brackets, which change while the test stays. */
export function conformanceTests(tree: string): string[] {
  const tests = readYaml<{ codename: string }[]>(tree, 'test/conformance/testdata/conformance.yaml');
  return tests.map(({ codename }) => codename.replace(/ \[[^\]]*\]/g, ''));
}

function permissionsOf({ rules }: Partial<ClusterRole>): string[] {
  return (rules ?? []).flatMap(({ apiGroups = [''], resources, nonResourceURLs = [], resourceNames = [''], verbs }) => {
    const targets = resources?.flatMap((resource) => apiGroups.map((group) => `${group}/${resource}`));
    return (targets ?? nonResourceURLs).flatMap((target) =>
      resourceNames.flatMap((name) => verbs.map((verb) => `may ${verb} ${target} ${name}`.trimEnd())),
    );
  });
}

/** A line for each permission of a default role, and for each subject of a default binding. */
export function defaultRoles(tree: string): string[] {
  const directory = 'plugin/pkg/auth/authorizer/rbac/bootstrappolicy/testdata';
  // The files with "featuregates" in their names are of a server with every gate on.
  const files = readdirSync(join(tree, directory)).filter((file) => /(roles|bindings)\.yaml$/.test(file));
  return files
    .flatMap((file) => readYaml<{ items: (ClusterRole & ClusterRoleBinding)[] }>(tree, join(directory, file)).items)
    .flatMap((object) => {
      const holders = (object.subjects ?? []).map(
        ({ kind, name }) => `gives ${object.roleRef.name} to ${kind} ${name}`,
      );
      return [...permissionsOf(object), ...holders].map((line) => `${object.metadata.name} ${line}`);
    });
}
