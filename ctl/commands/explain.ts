import type { Command } from 'commander';
import { lookupResource } from '../../daemon/cluster/control/resource-lookup.ts';
import { withServer } from '../client/call.ts';
import { rawJson } from '../client/raw.ts';
import { explain, explainFacts, type Schemas } from '../objects/explain.ts';
import { jsonOption, type OutputFlags, toJson } from '../output/output.ts';

/** `balsactl explain <resource>[.field...]`. */
export function addExplain(program: Command): void {
  program
    .command('explain <resource>')
    .description('show the documentation of a kind or field, as in explain pod.spec.containers')
    .option('--recursive', 'list all nested fields')
    .addOption(jsonOption())
    .action((text: string, flags: OutputFlags & { recursive?: boolean }) =>
      withServer(program, async (client) => {
        const [resource = '', ...path] = text.split('.');
        const found = await lookupResource(
          { json: async ({ path: url }) => ({ status: 200, value: await rawJson(client, url) }) },
          resource,
        );
        const api = found.group === '' ? `api/${found.version}` : `apis/${found.group}/${found.version}`;
        const { components } = await rawJson<{ components: { schemas: Schemas } }>(client, `/openapi/v3/${api}`);
        const asked = [components.schemas, found, path, flags.recursive ?? false] as const;
        process.stdout.write(flags.output === 'json' ? toJson(explainFacts(...asked)) : explain(...asked));
      }),
    );
}
