// Calls a plug-in's admission and scheduler hooks, and checks what they return.
import { inspect } from 'node:util';
import type {
  AdmissionAnswer,
  AdmissionHookName,
  AdmissionQuestion,
  SchedulingAnswer,
} from '../../daemon/apimachinery/balsa/plugin-hooks.ts';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { isObject, type JsonObject } from '../../daemon/apimachinery/json-value.ts';
import type { Node, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { Admission, PluginContext, Scheduler } from '../plugin.ts';

const maxTextLength = 1024;

/** Text for a header, an event or a terminal. */
const oneLine = (text: string): string => text.replace(/\p{Cc}+/gu, ' ').slice(0, maxTextLength);

/** `false` or an empty string could mean either verdict, so neither is taken for one. */
function reasonOf(hook: string, result: unknown): string | undefined {
  if (result === undefined || result === null) return undefined;
  if (typeof result === 'string' && result !== '') return oneLine(result);
  throw new Error(`${hook} must return the reason to refuse, or nothing; it returned ${inspect(result, { depth: 0 })}`);
}

function textsOf(object: object): Map<string, string> {
  const texts = new Map<string, string>();
  for (const [name, value] of Object.entries(object)) texts.set(name, stringifyExact(value));
  return texts;
}

function changesOf(object: JsonObject, before: ReadonlyMap<string, string>): JsonObject | undefined {
  const after = textsOf(object);
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => after.get(name) !== before.get(name),
  );
  if (changed.includes('kind') || changed.includes('apiVersion'))
    throw new Error('mutate must not change kind or apiVersion');
  return changed.length === 0 ? undefined : Object.fromEntries(changed.map((name) => [name, object[name] ?? null]));
}

/** Makes no promise for a hook that makes none: this is on the path of every write that the plug-in matches. */
export function admit(
  admission: Admission,
  hook: AdmissionHookName,
  { operation, namespace, subresource, user, dryRun, object, old }: AdmissionQuestion,
  { client, informers }: PluginContext,
): AdmissionAnswer | Promise<AdmissionAnswer> {
  let warnings: string[] | undefined;
  const warn = (text: string): void => {
    warnings ??= [];
    warnings.push(oneLine(String(text)));
  };
  const before = hook === 'mutate' ? textsOf(object!) : undefined;
  const finish = (result: unknown): AdmissionAnswer => {
    if (before === undefined) return { refusal: reasonOf(hook, result), warnings };
    if (result !== object && isObject(result) && result['kind'] === object!.kind)
      throw new Error('mutate must change the object in place, not return a copy');
    return { changes: changesOf(object as JsonObject, before), warnings };
  };
  const context = { operation, namespace, subresource, user, dryRun, old, warn, client, informers };
  const result = admission[hook]!((object ?? old)!, context);
  return result instanceof Promise ? result.then(finish) : finish(result);
}

/** The nodes stay for the next pod, so a hook must not change them. */
function deepFreeze<T>(value: T): T {
  if (typeof value === 'object' && value !== null)
    for (const item of Object.values(Object.freeze(value))) deepFreeze(item);
  return value;
}

let knownNodes = new Map<string, Node>();

export function resolveNodes(sent: readonly (Node | string)[]): Node[] {
  const nodes = sent.map((node) => (typeof node === 'string' ? knownNodes.get(node)! : deepFreeze(node)));
  knownNodes = new Map(nodes.map((node) => [node.metadata.name!, node]));
  return nodes;
}

export async function schedule(
  scheduler: Scheduler,
  pod: Pod,
  nodes: readonly Node[],
  context: PluginContext,
): Promise<SchedulingAnswer> {
  const verdictOn = async (node: Node): Promise<string | number> => {
    const reason = reasonOf('filter', await scheduler.filter?.(pod, node, context));
    if (reason !== undefined || scheduler.score === undefined) return reason ?? 0;
    const score = await scheduler.score(pod, node, context);
    if (typeof score === 'number' && score >= 0 && score <= 100) return score * (scheduler.weight ?? 1);
    throw new Error(`score must return a number from 0 to 100; it returned ${inspect(score, { depth: 0 })}`);
  };
  return { verdicts: await Promise.all(nodes.map(verdictOn)) };
}
