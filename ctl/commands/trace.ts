import type { Command } from 'commander';
import { apiOf } from '../client/api-client.ts';
import { withServer } from '../client/connection.ts';
import { parseReference } from '../objects/objects.ts';
import { type OutputFlags, outputOption, printResult } from '../output/output.ts';
import { NamespaceOption } from './namespace-flag.ts';

/** `balsactl trace <deployment or pod>`: where the time went. */
export function addTrace(program: Command): void {
  program
    .command('trace <resource> [name]')
    .description("time each step from a Deployment's last rollout, or a pod's creation, until the pod gets traffic")
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action(async (resource: string, name: string | undefined, flags: OutputFlags & { namespace?: string }) => {
      const reference = parseReference(resource, name, flags.namespace);
      const [{ traceObject }, { formatTrace }] = await Promise.all([
        import('../trace/trace.ts'),
        import('../trace/format.ts'),
      ]);
      const trace = await withServer(program, (client) => traceObject(apiOf(client), reference));
      printResult(flags, trace, () => formatTrace(trace));
    });
}
