import type { Command } from 'commander';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/call.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { get, parseReference } from '../objects/objects.ts';
import { asFacts, behindNames, chunksOf, type LogLine, linesOf, podsLogs } from '../objects/pod-logs.ts';
import { coloured } from '../output/colours.ts';
import { jsonOption, type OutputFlags, toJson } from '../output/output.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface LogsFlags extends OutputFlags {
  readonly namespace?: string;
  readonly selector?: string;
  readonly container?: string;
  readonly follow?: boolean;
  readonly previous?: boolean;
  readonly timestamps?: boolean;
  readonly tail?: string;
  readonly since?: string;
}

function wholeNumber(flag: string, value: string | undefined): bigint | undefined {
  if (value === undefined) return undefined;
  if (!/^\d+$/.test(value)) throw new Error(`${flag} ${value}: expected a whole number`);
  return BigInt(value);
}

type Selecting = KubernetesObject & {
  readonly spec?: { readonly selector?: { readonly matchLabels?: Record<string, string> } & Record<string, unknown> };
};

/** The labels by which a workload or a Service finds its pods. */
async function selectorOf(client: ControlClient, reference: string, namespace: string): Promise<string> {
  const object = await get<Selecting>(client, parseReference(reference, undefined, namespace));
  const selector = object.spec?.selector;
  const labels = Object.entries(selector?.matchLabels ?? (object.kind === 'Service' ? (selector ?? {}) : {}));
  if (labels.length === 0) throw new Error(`${reference} selects no pods by labels: name a pod, or select with -l`);
  return labels.map(([key, value]) => `${key}=${String(value)}`).join(',');
}

/** `balsactl logs <pod | workload/name | -l labels>`. */
export function addLogs(program: Command): void {
  program
    .command('logs [object]')
    .description('print the logs of a pod, or of all pods of a deployment/name, service/name or -l labels')
    .addOption(new NamespaceOption())
    .option('-l, --selector <labels>', 'all pods with these labels')
    .option('-c, --container <name>', 'container (default: the only one; with several pods: all)')
    .option('-f, --follow', 'stream new lines, also from pods that start later')
    .option('-p, --previous', 'logs of the container before its last restart')
    .option('--timestamps', 'begin each line with its timestamp')
    .option('--tail <lines>', 'only the last lines')
    .option('--since <time>', 'only lines newer than this, as in 10m; a bare number is in seconds')
    .addOption(jsonOption())
    .action(async (object: string | undefined, flags: LogsFlags) => {
      if ((object === undefined) === (flags.selector === undefined))
        throw new UsageError('name a pod or a workload, or select with -l, but not both');
      const since = flags.since === undefined || /^\d+$/.test(flags.since) ? flags.since : undefined;
      const request = {
        container: flags.container ?? '',
        follow: flags.follow ?? false,
        previous: flags.previous ?? false,
        timestamps: flags.timestamps ?? false,
        tailLines: wholeNumber('--tail', flags.tail),
        sinceSeconds:
          flags.since === undefined || since !== undefined
            ? wholeNumber('--since', since)
            : BigInt(flagSeconds('--since', flags.since)),
      };
      const namespace = flags.namespace ?? '';
      await withServer(program, async (client) => {
        const pod = object?.replace(/^(po|pods?)\//, '');
        const json = (line: LogLine): string => toJson(asFacts(line, request.timestamps), 0);
        if (pod !== undefined && !pod.includes('/')) {
          const chunks = chunksOf(client, { ...request, namespace, pod });
          if (flags.output !== 'json') {
            for await (const chunk of chunks) process.stdout.write(chunk);
            return;
          }
          const { spec } = await get<Pod>(client, { resource: 'pods', namespace, name: pod });
          const container = request.container || (spec?.containers[0]?.name ?? '');
          for await (const line of linesOf(chunks)) process.stdout.write(json({ pod, container, line }));
          return;
        }
        const labelSelector = flags.selector ?? (await selectorOf(client, pod ?? '', namespace));
        const show = flags.output === 'json' ? json : behindNames(coloured(process.stdout));
        await podsLogs(client, { namespace, labelSelector }, request, {
          write: (line) => process.stdout.write(process.stdout.isTTY ? show(line) : Buffer.from(show(line))),
          error: (line) => process.stderr.write(line),
        });
      });
    });
}
