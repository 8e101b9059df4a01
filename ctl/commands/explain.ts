import type { Command } from 'commander';
import { type JsonReader, lookupResource, type ServedResource } from '../../daemon/rpc/resource-lookup.ts';
import { apiOf } from '../client/api-client.ts';
import { withServer } from '../client/connection.ts';
import { isNotFound } from '../client/errors.ts';
import { explain, explainFacts, type Schemas } from '../objects/explain.ts';
import { type OutputFlags, outputOption, printResult } from '../output/output.ts';
import { discoveryOf } from './namespace-flag.ts';

/** Splits `deployments.apps.spec` into the resource, with as much of its group as is given, and the field's path. */
async function splitField(discovery: JsonReader, text: string): Promise<{ found: ServedResource; path: string[] }> {
  const words = text.replace(/\.$/, '').split('.');
  for (let length = words.length; ; length--) {
    try {
      return { found: await lookupResource(discovery, words.slice(0, length).join('.')), path: words.slice(length) };
    } catch (error) {
      if (length === 1 || !isNotFound(error)) throw error;
    }
  }
}

/** `balsactl explain <resource>[.field...]`. */
export function addExplain(program: Command): void {
  program
    .command('explain <resource>')
    .description('show the documentation of a kind or field')
    .option('--recursive', 'list all nested fields')
    .addOption(outputOption())
    .action((text: string, flags: OutputFlags & { recursive?: boolean }) =>
      withServer(program, async (client) => {
        const { found, path } = await splitField(discoveryOf(client), text);
        const api = found.group === '' ? `api/${found.version}` : `apis/${found.group}/${found.version}`;
        const { components } = await apiOf(client).json<{ components: { schemas: Schemas } }>(`/openapi/v3/${api}`);
        const asked = [components.schemas, found, path, flags.recursive ?? false] as const;
        printResult(flags, explainFacts(...asked), () => explain(...asked));
      }),
    );
}
