import type { Command } from 'commander';
import { parseExact } from '../../daemon/apimachinery/exact-json.ts';
import { type KubernetesObject, type ObjectList, withItemTypes } from '../../daemon/apimachinery/resource.ts';
import type { Table, TableRow } from '../../daemon/apimachinery/table.ts';
import { writeYaml } from '../../daemon/apimachinery/yaml.ts';
import { ListOption } from '../../daemon/config/repeated-flags.ts';
import {
  type GetRequest,
  GetRequest_Format,
  type GetResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { noneFound, watch } from '../objects/objects.ts';
import { forEachTarget, parseTargets } from '../objects/targets.ts';
import { fillTemplate } from '../output/json-path-template.ts';
import { printTable } from '../output/tables.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface GetFlags {
  readonly namespace?: string;
  readonly allNamespaces?: boolean;
  readonly selector?: string;
  readonly fieldSelector?: string;
  readonly output?: string;
  readonly headers: boolean;
  readonly watch?: boolean;
  readonly showLabels?: boolean;
  readonly labelColumns?: readonly string[];
  readonly showManagedFields?: boolean;
}

/** Ways to show whole objects; the others are tables. */
const wholeFormats: Readonly<Record<string, (object: unknown, template: string) => string>> = {
  json: (object) => `${JSON.stringify(object, null, 4)}
`,
  yaml: (object) => writeYaml(object),
  jsonpath: (object, template) => fillTemplate(template, object),
};
const tableFormats: ReadonlySet<string> = new Set(['', 'wide', 'name']);

/** With fields in order, so that two objects can be compared, and without the record of who set which, unless it is asked for. */
function forPeople(value: unknown, withManagers: boolean): unknown {
  if (Array.isArray(value)) return value.map((each) => forPeople(each, withManagers));
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([name]) => withManagers || name !== 'managedFields');
  return Object.fromEntries(
    fields.sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, field]) => [name, forPeople(field, withManagers)]),
  );
}

interface Answer {
  readonly reply: GetResponse;
  readonly body: unknown;
}

const rowsOf = ({ body }: Answer): readonly TableRow[] => (body as Table).rows ?? [];
const versionOf = ({ object }: TableRow): string => `${object?.metadata?.uid}/${object?.metadata?.resourceVersion}`;

/** Objects that were named one by one are shown as one table for each resource. */
function joined(answers: readonly Answer[]): Answer[] {
  const byType = new Map<string, Answer>();
  for (const answer of answers) {
    const before = byType.get(answer.reply.type);
    const rows = [...(before === undefined ? [] : rowsOf(before)), ...rowsOf(answer)];
    byType.set(answer.reply.type, { reply: answer.reply, body: { ...(answer.body as Table), rows } });
  }
  return [...byType.values()];
}

/** `balsactl get <resource> [name]`. */
export function addGet(program: Command): void {
  program
    .command('get <resource> [names...]')
    .description('show objects: as a table, or whole with -o json|yaml')
    .addOption(new NamespaceOption())
    .option('-A, --all-namespaces', 'objects in all namespaces')
    .option('-l, --selector <labels>', 'only objects with these labels')
    .option('--field-selector <fields>', 'only objects with these fields')
    .option('-o, --output <format>', 'json, yaml, wide, name or jsonpath=<template>')
    .option('--no-headers', 'do not print the header row')
    .option('--show-labels', 'show labels as the last column')
    .addOption(
      new ListOption('-L, --label-columns <labels>', 'labels to show as columns, comma-separated').argParser(
        (text, earlier: string[] = []) => [...earlier, ...text.split(',')],
      ),
    )
    .option('--show-managed-fields', 'keep managedFields in json and yaml output')
    .option('-w, --watch', 'keep watching for changes')
    .action((resource: string, names: readonly string[], flags: GetFlags) => {
      const [format = '', template = ''] = (flags.output ?? '').split(/=(.*)/s);
      const whole = wholeFormats[format];
      if (whole === undefined && !tableFormats.has(format))
        throw new UsageError(`-o ${flags.output}: one of json, yaml, wide, name, jsonpath=<template>`);
      const requests = parseTargets([resource, ...names]).map(
        (target): GetRequest => ({
          ...target,
          namespace: flags.namespace ?? '',
          allNamespaces: flags.allNamespaces ?? false,
          labelSelector: flags.selector ?? '',
          fieldSelector: flags.fieldSelector ?? '',
          format: whole === undefined ? GetRequest_Format.TABLE : GetRequest_Format.JSON,
        }),
      );
      const [only] = requests;
      if (flags.watch === true && requests.length > 1) throw new UsageError('--watch: name one resource or object');

      const ask = async (client: ControlClient, request: GetRequest): Promise<Answer> => {
        const reply = await client.get(request);
        const body = parseExact(reply.body.toString('utf8')) as ObjectList<KubernetesObject>;
        return { reply, body: Array.isArray(body.items) ? withItemTypes(body) : body };
      };
      const showTable = (
        { reply, body }: Answer,
        of: { readonly isOne: boolean; readonly isFirst: boolean },
      ): string => {
        if (format === 'name')
          return rowsOf({ reply, body })
            .map(({ object }) => `${reply.type}/${object?.metadata?.name}\n`)
            .join('');
        return printTable(body as Table, {
          wide: format === 'wide',
          withNamespace: flags.allNamespaces === true && reply.namespaced,
          withHeadings: of.isFirst && flags.headers,
          withLabels: flags.showLabels ?? false,
          labelColumns: flags.labelColumns ?? [],
          type: of.isOne ? '' : reply.type,
        });
      };
      const showWhole = (body: unknown): string | Buffer => {
        const text = whole?.(forPeople(body, flags.showManagedFields ?? false), template) ?? '';
        // A script gets values as they are; only a terminal has control characters escaped.
        return process.stdout.isTTY ? text : Buffer.from(text);
      };

      return withServer(program, async (client) => {
        const answers: Answer[] = [];
        const { hasFailed } = await forEachTarget(requests, async (request) =>
          answers.push(await ask(client, request)),
        );
        if (whole !== undefined) {
          const items = answers.flatMap(({ body }) => (body as ObjectList<KubernetesObject>).items ?? [body]);
          const list = { apiVersion: 'v1', kind: 'List', items, metadata: { resourceVersion: '' } };
          process.stdout.write(showWhole(requests.length === 1 ? answers[0]?.body : list));
        } else {
          const tables = joined(answers).filter((answer) => rowsOf(answer).length > 0);
          const isOne = new Set(answers.map(({ reply }) => reply.type)).size === 1;
          const texts = tables.map((table) => showTable(table, { isOne, isFirst: true }));
          const scope = answers.some(({ reply }) => reply.namespaced) ? flags : { allNamespaces: true };
          if (texts.length === 0 && !hasFailed && !flags.watch && format !== 'name')
            process.stderr.write(noneFound(scope));
          process.stdout.write(texts.join(format === 'name' ? '' : '\n'));
        }
        if (flags.watch !== true || only === undefined) return;
        const [first] = answers as [Answer];
        // A watch begins with the objects that exist, which the table has shown.
        const shown = new Set(whole === undefined ? rowsOf(first).map(versionOf) : []);
        let isFirst = shown.size === 0;
        for await (const { type, object } of watch<unknown>(client, only)) {
          const answer = { reply: first.reply, body: object };
          if (format === 'yaml') process.stdout.write('---\n');
          if (whole !== undefined) process.stdout.write(showWhole(object));
          else if (type !== 'ADDED' || !rowsOf(answer).every((row) => shown.has(versionOf(row))))
            process.stdout.write(showTable(answer, { isOne: true, isFirst }));
          isFirst = false;
        }
      });
    });
}
