import type { Command } from 'commander';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from '../client/api-client.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { withServer } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { type ObjectReference, parseReference } from '../objects/objects.ts';
import { coloured } from '../output/colours.ts';
import { type OutputFlags, outputOption, printResult } from '../output/output.ts';
import type { Explanation } from '../why/explanation.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface WhyFlags extends OutputFlags {
  readonly namespace?: string;
  readonly from?: string;
  readonly passive?: boolean;
  readonly verbose?: boolean;
}

/** The pod of `--from`: `name`, `pod/name` or `namespace/name`. */
async function clientPod(client: ControlClient, text: string, home: string): Promise<Pod> {
  const [, namespace = home, name] = /^(?:pods?\/|([^/]+)\/)?([^/]+)$/.exec(text) ?? [];
  if (name === undefined) throw new UsageError(`--from ${text}: expected a pod, as in web-0 or shop/web-0`);
  const pod = await apiOf(client).get(resources.pods, { namespace: namespace || 'default', name });
  if (!pod.status?.podIP) throw new Error(`--from ${text}: the pod has no address, so ask first why it does not run`);
  return pod;
}

/** No argument stands for the namespace, and a single word is a name of any type. */
function referenceOf(first: string | undefined, name: string | undefined, namespace = ''): ObjectReference {
  if (first === undefined) return { resource: 'namespaces', name: namespace || 'default', namespace };
  const isName = name === undefined && /^[\w.-]+$/.test(first);
  return isName ? { resource: '', name: first, namespace } : parseReference(first, name, namespace);
}

function exitCodeFor({ verdict, notChecked }: Explanation): number {
  if (verdict === 'unknown')
    return notChecked.some(({ forbidden }) => forbidden) ? exitCodes.forbidden : exitCodes.unavailable;
  return verdict === 'broken' ? exitCodes.refused : exitCodes.ok;
}

/** `balsactl why <resource>/<name>`: the root cause of an object's trouble, and the next step. */
export function addWhy(program: Command): void {
  program
    .command('why [resource] [name]')
    .description('find out why an object does not work, and what to do next')
    .addOption(new NamespaceOption())
    .option('--from <[namespace/]pod>', 'also check that this pod can connect to it')
    .option('--passive', 'only read the API: run nothing in pods, and make no connection or request')
    .option('-v, --verbose', 'also list what was checked')
    .addOption(outputOption())
    .action(async (resource: string | undefined, name: string | undefined, flags: WhyFlags) => {
      const reference = referenceOf(resource, name, flags.namespace);
      const [{ why }, { explanationText }] = await Promise.all([import('../why/index.ts'), import('../why/text.ts')]);
      const explanation = await withServer(program, async (client) => {
        const from = flags.from === undefined ? undefined : await clientPod(client, flags.from, reference.namespace);
        return why(client, reference, {
          from,
          passive: flags.passive,
          verbose: flags.verbose,
          connection: program.opts<ConnectionFlags>(),
        });
      });
      printResult(flags, explanation, () => explanationText(explanation, coloured(process.stdout), flags.verbose));
      process.exitCode = exitCodeFor(explanation);
    });
}
