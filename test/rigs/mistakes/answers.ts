// Asks `balsactl why` as a user does, and reads its answer.
import { idOf, isRelease, templateOf } from './applications.ts';
import type { Installation } from './installation.ts';
import type { Mistake } from './mistakes.ts';

export interface Cause {
  readonly id: string;
  readonly severity: string;
  readonly summary: string;
  readonly evidence?: readonly string[];
  readonly objects?: readonly { readonly kind: string; readonly name: string }[];
  readonly next?: string;
  readonly command?: string;
}

export interface Answer {
  /** `failed` if balsactl printed no answer. */
  readonly verdict: string;
  readonly state: string;
  readonly causes: readonly Cause[];
}

/** The builds that know no Helm releases. */
const withoutReleases = new Set<string>();

export async function why(installation: Installation, balsactl: string, ...flags: string[]): Promise<string> {
  const { cluster, namespace, mistake } = installation;
  const isNamespace = isRelease(mistake.application) && withoutReleases.has(balsactl);
  const object = isNamespace ? `namespace/${namespace}` : mistake.application.top;
  const { stdout, stderr } = await cluster.run([
    cluster.nodeProgram,
    balsactl,
    'why',
    object,
    '-n',
    namespace,
    ...flags,
  ]);
  if (stdout !== '' || isNamespace || !isRelease(mistake.application) || !/resource type/.test(stderr))
    return stdout || stderr;
  withoutReleases.add(balsactl);
  return why(installation, balsactl, ...flags);
}

export async function ask(installation: Installation, balsactl: string): Promise<Answer> {
  const text = await why(installation, balsactl, '-o', 'json');
  return text.startsWith('{') ? JSON.parse(text) : { verdict: 'failed', state: text, causes: [] };
}

const escaped = (text: string): string => text.replace(/[^\w\s-]/g, '\\$&');
const asWord = (pattern: string, flags = 'i'): RegExp => new RegExp(`(?<![\\w-])(?:${pattern})(?![\\w-])`, flags);

/** Other words for a kind. */
const synonyms = {
  persistentvolumeclaim: 'pvc|claim',
  horizontalpodautoscaler: 'hpa|autoscaler',
  networkpolicy: 'policy',
};
const kindPattern = (kind: string): string => `(?:${kind}|${synonyms[kind] ?? kind})s?`;

/** Matches an object by kind and name, or by a name that no other has. A workload's pods and Jobs stand for it while it exists. */
function mentionOf(id: string, { right, wrong }: Mistake): string {
  const [kind, name] = id.split('/');
  const isUnique = !right.some((other) => other.metadata.name === name && idOf(other) !== id);
  const hasPods = wrong.some((object) => idOf(object) === id && templateOf(object) !== undefined);
  return [
    `${kindPattern(kind)}(?:\\.[\\w.]+)?[/ "']+${escaped(name)}`,
    ...(isUnique && name.includes('-') ? [escaped(name)] : []),
    ...(hasPods ? [`(?:pod|job|replicaset)/${escaped(name)}-[\\w-]+`] : []),
  ].join('|');
}

/** Nothing refers to these by name, so the name of one that never existed is unknown. */
const unreferenced = ['Deployment', 'StatefulSet', 'DaemonSet', 'Job', 'Ingress', 'RoleBinding', 'NetworkPolicy'];

function causeNames(cause: Cause, { mistake, node }: Installation): boolean {
  const { summary, evidence = [], next = '', command = '', objects = [] } = cause;
  const said = [summary, ...evidence, next, command].join('\n');
  const shown = [said, ...objects.map(({ kind, name }) => `${kind}/${name}`)].join('\n');
  const { object, words, renamedTo, half } = mistake;
  const ids = object === undefined ? [] : [idOf(object), ...(renamedTo === undefined ? [] : [renamedTo])];
  const mention = asWord(ids.map((id) => mentionOf(id, mistake)).join('|') || escaped(node.name), 'gi');
  if (words.length === 0) {
    const isUnknown = half === 'start' && renamedTo === undefined && unreferenced.includes(object.kind);
    return (isUnknown ? asWord(kindPattern(object.kind.toLowerCase())) : mention).test(said);
  }
  if (shown.match(mention) === null) return false;
  // A word does not count inside the object's own name, and a small number would be found in any "0 of 1".
  const rest = said.replace(mention, ' ');
  const patterns = words.filter((word) => !/^\d?$/.test(word)).map(escaped);
  // `readinessProbe` may be written "readiness probe", and `volumeMounts` "volume mount".
  return patterns.some((word) =>
    asWord(word.replace(/(?<=[a-z])(?=[A-Z])/g, ' ?').replace(/(?<=[a-z]{5})s$/, 's?')).test(rest),
  );
}

/** Whether one of the first three causes has the object together with the field's name or its wrong value. */
export const names = ({ causes }: Answer, installation: Installation): boolean =>
  causes.slice(0, 3).some((cause) => causeNames(cause, installation));
