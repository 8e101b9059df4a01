/** Commands that change something. Each carries its writes, so that the server can try them before the command is offered. */
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { shellWord } from '../../daemon/lib/shell-quote.ts';
import type { Remedy, Step } from './explanation.ts';
import { commandFor, shortName } from './words.ts';

/** A command of its own words, such as `balsactl scale`, that has the effect of a merge patch or, as a list, a JSON patch. */
export const commandLikePatch = (object: KubernetesObject, line: string, patch: object): Remedy => ({
  line,
  writes: [{ verb: Array.isArray(patch) ? 'json' : 'merge', object, body: patch }],
  target: object,
});

export function patchCommand(object: KubernetesObject, patch: object): Remedy {
  const type = Array.isArray(patch) ? '--type=json' : '--type=merge';
  const line = commandFor(object, 'kubectl patch', shortName(object), type, '-p', JSON.stringify(patch));
  return commandLikePatch(object, line, patch);
}

export const strategicPatchCommand = (object: KubernetesObject, patch: object): Remedy => ({
  line: commandFor(object, 'kubectl patch', shortName(object), '-p', JSON.stringify(patch)),
  writes: [{ verb: 'strategic', object, body: patch }],
  target: object,
});

export const annotateCommand = (object: KubernetesObject, key: string, value: string): Remedy => ({
  line: commandFor(object, 'kubectl annotate --overwrite', shortName(object), `${key}=${value}`),
  writes: [{ verb: 'merge', object, body: { metadata: { annotations: { [key]: value } } } }],
});

export const uncordonCommand = (name: string): Remedy =>
  commandLikePatch(
    { apiVersion: 'v1', kind: 'Node', metadata: { name } },
    `balsactl node uncordon ${shellWord(name)}`,
    {
      spec: { unschedulable: null },
    },
  );

/** Creates `manifest` in the namespace of `neighbour`. `words`: a shorter command that does the same. */
export function createCommand<T extends KubernetesObject>(
  neighbour: KubernetesObject,
  manifest: T,
  ...words: readonly (string | undefined)[]
): Remedy {
  const object = { ...manifest, metadata: { ...manifest.metadata, namespace: neighbour.metadata?.namespace } };
  const piped = `echo ${shellWord(JSON.stringify(manifest))} | ${commandFor(neighbour, 'kubectl create -f -')}`;
  return {
    line: words.length > 0 ? commandFor(neighbour, ...words) : piped,
    writes: [{ verb: 'create', object, body: object }],
  };
}

export const deleteCommand = (object: KubernetesObject): Remedy => ({
  line: commandFor(object, 'balsactl delete', shortName(object)),
  writes: [{ verb: 'delete', object }],
});

export const inTurn = (first: Remedy, second: Remedy): Remedy => ({
  line: `${first.line} && ${second.line}`,
  writes: [...first.writes, ...second.writes],
  target: first.target,
  opensEditor: first.opensEditor,
});

export const targetOf = ({ command }: Step): KubernetesObject | undefined =>
  typeof command === 'object' ? command.target : undefined;
