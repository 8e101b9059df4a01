import { humanDuration } from '../../daemon/apimachinery/duration.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { shellWord } from '../../daemon/lib/shell-quote.ts';
import { typedName } from '../objects/objects.ts';
import type { Remedy } from './explanation.ts';
import type { Facts } from './facts.ts';

export { count, some } from '../output/words.ts';

export const labelText = (labels: Readonly<Record<string, string>> = {}): string =>
  Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(',');

/** Milliseconds since a time of the API; 0 if it is absent or ahead. */
export const since = (time: string | null | undefined, { now }: Facts): number =>
  Math.max(0, now - Date.parse(time ?? '')) || 0;

export const age = (time: string | null | undefined, facts: Facts): string => humanDuration(since(time, facts));

/** When an object was last written, apart from its status, in milliseconds since 1970. */
export function lastEdited({ metadata }: KubernetesObject): number {
  const edits = metadata?.managedFields?.filter(({ subresource }) => !subresource) ?? [];
  return Math.max(0, ...edits.map(({ time }) => Date.parse(time ?? '') || 0));
}

const usualGroups =
  /(?<=^\w+)\.(apps|batch|policy|helm\.sh|rbac\.authorization\.k8s\.io|autoscaling|networking\.k8s\.io)\/|(?<=route)\.gateway\.networking\.k8s\.io\//;

/** `deployment/web`, with the API group unless it is one that everybody leaves out. */
export function shortName(object: KubernetesObject): string {
  return typedName(object).replace(usualGroups, '/');
}

/** A command line in the namespace of `object`. The first of `words` is ours; the others are quoted for a shell. */
export function commandFor(object: KubernetesObject, ...[start, ...words]: readonly (string | undefined)[]): string {
  const namespace = object.metadata?.namespace;
  const all = [...words, ...(namespace ? ['-n', namespace] : [])];
  return [start, ...all.map((word) => shellWord(word ?? ''))].join(' ');
}

export const editCommand = (target: KubernetesObject): Remedy => ({
  line: commandFor(target, 'balsactl edit', shortName(target)),
  writes: [],
  target,
  opensEditor: true,
  isTried: true,
});
