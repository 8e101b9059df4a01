/** Variables that a program asks for and does not get, or gets from the wrong place. */

import { configmaps, secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { keysOf, knowsVariables, originOf, type Setting, type Source } from '../settings/settings.ts';
import { some } from '../words.ts';
import { type Doubts, type Inspected, type Inspection, logged } from './doubt.ts';
import { serviceLinksOf } from './service-links.ts';

const variablesOf = ({ settings }: Inspected): Setting[] => settings.filter(({ type }) => type === 'variable');

/** Variables of the image, the shell and the kubelet. */
const givenAnyway = /^(HOME|HOSTNAME|PATH|PWD|USER|RANDOM|IFS|UID|KUBERNETES_\w+|\w+_SERVICE_(HOST|PORT\w*))$/;
const isGiven = (name: string, inspected: Inspected): boolean =>
  givenAnyway.test(name) ||
  (name.includes('_PORT') && serviceLinksOf(inspected).some(({ variable }) => variable === name));

const saysAbsent =
  /not (set|specified|defined|found|provided)|unset|unbound|undefined|required|must|missing|empty|KeyError|\bno\b/i;

/** The names that a script reads without giving them a value or a default. */
function readBy(script: string): string[] {
  const assigned = new Set(
    [...script.matchAll(/\b([A-Z]\w*)=|\b(?:read(?: -\w)*|for) +([A-Z]\w*)/g)].map((m) => m[1] ?? m[2]),
  );
  return [...script.matchAll(/\$(?:\{([A-Z][A-Z\d_]+)(?:\}|:?\?)|([A-Z][A-Z\d_]+)\b)/g)]
    .map((match) => match[1] ?? match[2] ?? '')
    .filter((name) => !assigned.has(name));
}

/** Each name with the words for who asks, and whether that is the running program. */
function askedFor({ settings, complaints }: Inspected): Map<string, { by: string; line?: string }> {
  const asked = new Map<string, { by: string; line?: string }>();
  for (const setting of settings.filter(({ isSecret }) => !isSecret))
    for (const name of readBy(setting.written ?? setting.text)) asked.set(name, { by: originOf(setting) });
  for (const line of complaints.filter((one) => saysAbsent.test(one)))
    for (const [name] of line.matchAll(/\b[A-Z][A-Z\d]*(?:_[A-Z\d]+)*\b/g))
      if (name.includes('_') || asked.has(name)) asked.set(name, { by: 'its program', line });
  return asked;
}

/** ConfigMaps and Secrets beside the pod that have this key. Secrets are only those that the pod names: a list would fetch all values. */
function holdersOf(key: string, { pod, settings, walk: { facts } }: Inspected): Source[] {
  const { namespace } = pod.metadata;
  const named = settings.flatMap(({ source }) => (source?.kind === secrets.kind ? source : []));
  const all: Source[] = [...(facts.list(configmaps, { namespace, quiet: true }) ?? []), ...new Set(named)];
  return all.filter((source) => keysOf(source).includes(key));
}

const absent: Inspection = (inspected) => {
  const { pod, container, walk, suspicion } = inspected;
  if (!knowsVariables(pod, container, walk.facts)) return [];
  const variables = variablesOf(inspected);
  const asked = askedFor(inspected);
  const unasked = variables.filter(({ name }) => !asked.has(name));
  return [...asked].flatMap(([name, { by, line }]): Doubts => {
    if (variables.some((one) => one.name === name) || isGiven(name, inspected)) return [];
    const lacks = `${by} asks for the variable ${name}, which the env of container ${container.name} lacks`;
    const near = unasked.find((one) => typoOf(name, [one.name]) || one.name.endsWith(`_${name}`));
    if (near !== undefined) {
      const isKey = near.key === near.name && !container.env?.some((one) => one.name === near.name);
      const summary = `${lacks}; it has ${originOf(near)}`;
      const next = `rename ${near.name} to ${name}`;
      return {
        weight: line ? 'odd' : typoOf(name, [near.name]) ? 'likely' : 'possible',
        summary,
        evidence: [logged(line)],
        next,
        object: isKey ? near.source : undefined,
      };
    }
    if (suspicion === undefined) return [];
    const holders = some(holdersOf(name, inspected).map(({ kind, metadata }) => `${kind} ${metadata.name}`));
    const sources = some(container.envFrom?.map((one) => (one.configMapRef ?? one.secretRef)?.name) ?? []);
    const evidence = [
      logged(line),
      holders && `${holders} has that key, but no envFrom of the container names it`,
      sources && `its envFrom names ${sources}, without such a key`,
    ];
    return {
      weight: line || holders ? 'likely' : 'possible',
      summary: lacks,
      evidence,
      next: `add ${name} to its env or envFrom`,
    };
  });
};

const wordsOf = (name: string): string[] =>
  name
    .replace(/(?<=[a-z])(?=[A-Z])/g, '_')
    .toLowerCase()
    .split(/[^a-z\d]+/)
    .map((word) => word.replace(/^(user|pass|host)(name|word|wd)$/, '$1'));

/** How well a key fits a variable: its last word says what the value is, and the others whose. */
function fit(variable: string, key: string): number {
  const [wanted, offered] = [wordsOf(variable), wordsOf(key)];
  return (
    offered.filter((word) => wanted.includes(word)).length / offered.length + Number(wanted.at(-1) === offered.at(-1))
  );
}

const otherKey: Inspection = (inspected) =>
  variablesOf(inspected).flatMap((variable): Doubts => {
    const { name, source, key = '' } = variable;
    if (inspected.suspicion === undefined || key === name) return [];
    const isBetter = (other: string): boolean =>
      wordsOf(other).at(-1) === wordsOf(name).at(-1) && fit(name, other) >= fit(name, key) + 1;
    const isFitting = wordsOf(name)
      .join('')
      .endsWith(wordsOf(key).at(-1) ?? '');
    const better = source && !isFitting && keysOf(source).find(isBetter);
    if (!better) return [];
    const reference = source.kind === 'Secret' ? 'secretKeyRef' : 'configMapKeyRef';
    const summary = `variable ${name} has the ${reference} key ${key}, although ${source.kind} ${source.metadata.name} has the key ${better}`;
    return [{ weight: 'likely', summary, next: `if ${better} is meant, correct ${reference}.key` }];
  });

/** By the end of a variable's name: values that it cannot have, and what it should be. */
const shapes: readonly (readonly [name: RegExp, wrong: RegExp, expected: string])[] = [
  [/(^|_)PORT$/, /^(?!https?$)[^\d$]{2,}$|^https?:\/\//, 'a port'],
  [/_HOST$/, /^\d{2,}$|^\/.*\.\w+$/, 'a host'],
  [/_UR[IL]$/, /^\d+$/, 'a URL'],
];

const misshapen: Inspection = (inspected) =>
  variablesOf(inspected).flatMap((variable): Doubts => {
    const { name, text, isSecret, source } = variable;
    if (isSecret && /^[^\n]+\n$/.test(text)) {
      const summary = `key ${variable.key} of Secret ${source?.metadata.name} ends with a newline, which becomes part of the variable`;
      const next = 'store it without the newline: encode it with echo -n, or use stringData';
      return [{ weight: 'likely', id: 'SuspectVariable', summary, next, object: source }];
    }
    const [, , expected] = shapes.find(([end, wrong]) => end.test(name) && wrong.test(text)) ?? [];
    if (expected === undefined) return [];
    const summary = `${originOf(variable)} is ${isSecret ? '' : `${text}, which is `}not ${expected}`;
    return [{ weight: 'likely', id: 'SuspectVariable', summary, next: `set ${name} to ${expected}`, object: source }];
  });

/** The kubelet leaves a reference that it cannot resolve as it is, and the program takes that for the value. */
const unresolved: Inspection = (inspected) => {
  const { pod, container, walk } = inspected;
  if (!knowsVariables(pod, container, walk.facts)) return [];
  const names = variablesOf(inspected).map(({ name }) => name);
  const { env = [], command = [], args = [] } = container;
  const texts = [
    ...env.map(({ name, value = '' }, index) => ({
      where: `variable ${name}`,
      value,
      later: env.slice(index).map((one) => one.name),
    })),
    ...[...command, ...args].map((value, index) => ({
      where: index < command.length ? 'command' : 'args',
      value,
      later: [] as string[],
    })),
  ];
  return texts.flatMap(({ where, value, later }) =>
    [...value.matchAll(/(?<!\$)\$\(([A-Z][A-Z\d_]+)\)/g)].flatMap(([reference, name = '']): Doubts => {
      const isLate = later.includes(name) && where !== `variable ${name}` && !container.envFrom;
      if ((names.includes(name) && !isLate) || isGiven(name, inspected)) return [];
      const near = typoOf(name, names);
      const reason = isLate
        ? `${name} comes after it in env`
        : `the env of container ${container.name} has ${near ? `${near}, but ` : ''}no ${name}`;
      // Charts leave such references in settings that are switched off.
      const isLogged = inspected.complaints.some((line) => line.includes(reference));
      const weight = isLate || near || isLogged ? 'odd' : where.startsWith('variable') ? 'possible' : 'likely';
      return {
        weight,
        id: 'SuspectVariable',
        summary: `${reference} in its ${where} is not replaced: ${reason}`,
        next: `define ${name} in env, before its use`,
      };
    }),
  );
};

export const variableInspections: readonly Inspection[] = [unresolved, absent, otherKey, misshapen];
