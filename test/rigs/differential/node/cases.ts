import { readdirSync, readFileSync } from 'node:fs';
import { readManifests } from '../../../../daemon/apimachinery/manifests.ts';
import type { KubernetesObject } from '../../../../daemon/apimachinery/resource.ts';
import type { Pod, PodSpec } from '../../../../daemon/apimachinery/types/core-v1.ts';

/** What the key `test` of a manifest in pods/ says. */
interface Plan {
  /**
   * Patterns, each of which must match one of the pod's facts before it is observed: `phase=<phase>`, a true condition, the reason of an
   * event, `<container>=<running, or a reason>` or `<container>#<restart count>`. Default: `Ready`.
   */
  readonly until?: readonly string[];
  /** Strategic merge patches that follow the first observation, and what to wait for before the second. */
  readonly change?: {
    readonly patches: readonly { readonly subresource?: string; readonly spec?: Partial<PodSpec> }[];
    readonly until: readonly string[];
  };
  /** It keeps changing, so its last status depends on the moment of its deletion and is not compared. */
  readonly unsteady?: boolean;
  /** Whether it starts depends on the runtime's version or the kernel. */
  readonly dependsOnRuntime?: boolean;
}

export interface Case extends Plan {
  readonly name: string;
  /** As written: without the node's name and the default image. */
  readonly pod: Pod;
}

function read(path: string): KubernetesObject[] {
  return readManifests(readFileSync(new URL(path, import.meta.url), 'utf8'), path, (warning) => {
    throw new Error(warning);
  });
}

/** The ConfigMaps, Secrets, volumes and so on that the pods refer to. */
export const readObjects = (): KubernetesObject[] => read('objects.yaml');

/** The pods that both kubelets get. */
export const readCases = (): Case[] =>
  readdirSync(new URL('pods', import.meta.url))
    .sort()
    .flatMap((file) => read(`pods/${file}`) as (Pod & { test?: Plan })[])
    .map(({ test, ...pod }) => ({ ...test, name: pod.metadata.name!, pod }));
