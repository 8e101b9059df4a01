import type { Command } from 'commander';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { withServer } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { warnOfLosses } from '../losses/report.ts';
import { get, parseReference, patch } from '../objects/objects.ts';
import { jsonOption, type OutputFlags, tell } from '../output/output.ts';
import { impliedPlace, type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

/** `key=value` sets, `key-` takes away (null). Throws an Error that says so. */
function parseChanges(texts: readonly string[]): Readonly<Record<string, string | null>> {
  return Object.fromEntries(
    texts.map((text) => {
      const [, key, value] = /^([^=]+?)(?:=(.*)|-)$/s.exec(text) ?? [];
      if (key === undefined) throw new UsageError(`${text}: expected key=value, or key- to remove it`);
      return [key, value ?? null];
    }),
  );
}

interface LabelFlags extends OutputFlags, NamespaceFlags {
  readonly overwrite?: boolean;
}

const verbs = [
  { verb: 'label', field: 'labels', done: 'labeled' },
  { verb: 'annotate', field: 'annotations', done: 'annotated' },
] as const;

/** An annotation's value is left out, because it can be long, or hold a whole Secret. */
function replacedValues(
  field: 'labels' | 'annotations',
  present: Readonly<Record<string, string>>,
  changes: Readonly<Record<string, string | null>>,
): string[] {
  return Object.entries(present)
    .filter(([key, value]) => typeof changes[key] === 'string' && changes[key] !== value)
    .map(([key, value]) => `this replaces the ${field === 'labels' ? `label ${key}=${value}` : `annotation ${key}`}`);
}

/** `balsactl label | annotate <resource>/<name> key=value ... key-`. */
export function addLabel(program: Command): void {
  for (const { verb, field, done } of verbs)
    program
      .command(`${verb} <object> <changes...>`)
      .description(`set ${field} (key=value) or remove them (key-), as in ${verb} node/n1 disk=ssd`)
      .addOption(new NamespaceOption())
      .option('--overwrite', 'overwrite existing values')
      .addOption(jsonOption())
      .action((object: string, texts: readonly string[], flags: LabelFlags) =>
        withServer(program, async (client) => {
          // Accepts both `node/n1 a=b` and `node n1 a=b`.
          const [first = '', ...others] = texts;
          const apart = !object.includes('/');
          const reference = parseReference(object, apart ? first : undefined, flags.namespace);
          const changes = parseChanges(apart ? others : texts);
          const { metadata } = await get<KubernetesObject>(client, reference);
          const present = metadata?.[field] ?? {};
          for (const [key, value] of Object.entries(changes))
            if (flags.overwrite !== true && value !== null && present[key] !== undefined && present[key] !== value)
              throw new Error(`'${key}' already has a value (${present[key]}), and --overwrite is false`);
          const reply = await patch(client, reference, { metadata: { [field]: changes } });
          warnOfLosses(replacedValues(field, present, changes));
          const place = metadata?.namespace ? impliedPlace(flags) : '';
          const absent = Object.keys(changes).filter((key) => changes[key] === null && !Object.hasOwn(present, key));
          // kubectl says this only of labels.
          if (verb === 'label') for (const key of absent) process.stderr.write(`label "${key}" not found.\n`);
          tell(flags, `${reply.object} ${done}${place}`, { object: reply.object, outcome: done });
        }),
      );
}
