import type { Command } from 'commander';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { within } from '../../daemon/lib/bounded-wait.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { ApplyResponse_Outcome, LogsRequest } from '../../proto/generated/balsa/control/v1/control.ts';
import { apiOf } from '../client/api-client.ts';
import { withServer } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { ifReadable } from '../losses/report.ts';
import { watch } from '../objects/objects.ts';
import { logPrinter } from '../objects/pod-logs.ts';
import { jsonOption, type OutputFlags, tell } from '../output/output.ts';
import { runSession } from './exec.ts';
import { impliedPlace, type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

interface RunFlags extends OutputFlags, NamespaceFlags {
  readonly image: string;
  readonly env: readonly string[];
  readonly restart: string;
  readonly stdin?: boolean;
  readonly tty?: boolean;
  readonly rm?: boolean;
}

function podOf(name: string, command: readonly string[], flags: RunFlags): Pod {
  const env = flags.env.map((text) => {
    const at = text.indexOf('=');
    if (at < 1) throw new UsageError(`--env ${text}: as in --env NAME=value`);
    return { name: text.slice(0, at), value: text.slice(at + 1) };
  });
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, labels: { run: name } },
    spec: {
      restartPolicy: flags.restart,
      containers: [
        {
          name,
          image: flags.image,
          ...(command.length === 0 ? {} : { args: [...command] }),
          ...(env.length === 0 ? {} : { env }),
          ...(flags.stdin === true ? { stdin: true, stdinOnce: true } : {}),
          ...(flags.tty === true ? { tty: true } : {}),
        },
      ],
    },
  };
}

async function create(client: ControlClient, pod: Pod, namespace: string): Promise<void> {
  const exists = new Error(`pods "${pod.metadata.name}" already exists: choose another name, or delete it first`);
  // Applying would change the image of an existing pod.
  const key = { namespace: namespace || 'default', name: pod.metadata.name ?? '' };
  if (await ifReadable(apiOf(client).get(resources.pods, key))) throw exists;
  const request = { documents: JSON.stringify(pod), namespace, dryRun: false, force: false };
  for await (const reply of client.apply(request)) {
    if (reply.outcome === ApplyResponse_Outcome.REFUSED) throw new Error(reply.error);
    if (reply.outcome !== ApplyResponse_Outcome.CREATED) throw exists;
  }
}

/** Resolves with the container's exit code, or with undefined as soon as it runs if `until` is `start`. */
async function waitFor(
  until: 'start' | 'exit',
  client: ControlClient,
  name: string,
  namespace: string,
): Promise<number | undefined> {
  const pods = { resource: 'pods', namespace, fieldSelector: `metadata.name=${name}` };
  for await (const { type, object } of watch<Pod>(client, pods)) {
    if (type === 'DELETED') throw new Error(`pod ${name} was deleted before its ${until}`);
    const [container] = object.status?.containerStatuses ?? [];
    if (until === 'start' && container?.state?.running !== undefined) return undefined;
    if (container?.state?.terminated !== undefined) return container.state.terminated.exitCode;
    const { reason, message } = container?.state?.waiting ?? {};
    if (reason !== undefined && /^(Err|ImagePull|Invalid|Create)/.test(reason))
      throw new Error(`pod ${name} cannot start: ${reason}: ${message ?? ''}`);
  }
  throw new Error(`the server closed the connection before the pod's ${until}`);
}

/** The kubelet reports a container's exit soon after its streams have closed. */
const exitReportTimeoutMs = 20_000;

/** Returns the container's exit code. One that ends too quickly to attach to has its log printed. */
async function attach(client: ControlClient, pod: string, flags: RunFlags): Promise<number> {
  const { namespace = '', tty = false } = flags;
  const target = { namespace, pod, container: '' };
  const printLog = logPrinter(client, LogsRequest.create(target), (chunk) => process.stdout.write(chunk));
  let code = await waitFor('start', client, pod, namespace);
  if (code === undefined) {
    // A session shows only what is printed after its start. A user who may attach need not have the right to logs.
    await printLog().catch((error) => process.stderr.write(`Cannot show earlier output: ${errorMessage(error)}\n`));
    if (tty) process.stderr.write("If you don't see a command prompt, try pressing enter.\n");
    // This code says only whether attaching worked.
    const sessionCode = await runSession(client, { ...target, command: [], stdin: true, tty });
    if (flags.restart === 'Never') code = await within(exitReportTimeoutMs, waitFor('exit', client, pod, namespace));
    code ??= sessionCode;
    if (sessionCode === 0) return code;
  }
  await printLog();
  return code;
}

/** `balsactl run <name> --image <image> [-it] [--rm] [-- arguments]`. */
export function addRun(program: Command): void {
  program
    .command('run <name> [arguments...]')
    .description('run one pod; with -it, attach to it')
    .requiredOption('--image <image>', 'container image')
    .addOption(new NamespaceOption())
    .option('--env <name=value...>', 'environment', [])
    .option('--restart <policy>', 'Always, OnFailure or Never', 'Always')
    .option('-i, --stdin', 'pass standard input to the container')
    .option('-t, --tty', 'allocate a TTY')
    .option('--rm', 'delete the pod when it exits; needs -i')
    .addOption(jsonOption())
    .action((name: string, command: readonly string[], flags: RunFlags) => {
      if (flags.rm === true && flags.stdin !== true)
        throw new UsageError('--rm should only be used for attached containers');
      if (flags.output === 'json' && flags.stdin === true)
        throw new UsageError('-o json is for a pod that is left to run: with -i the output is that of the container');
      return withServer(program, async (client) => {
        const namespace = flags.namespace ?? '';
        await create(client, podOf(name, command, flags), namespace);
        const object = `pod/${name}`;
        if (flags.stdin !== true)
          return tell(flags, `${object} created${impliedPlace(flags)}`, { object, outcome: 'created' });
        try {
          process.exitCode = await attach(client, name, flags);
        } finally {
          if (flags.rm === true) {
            const request = { resource: 'pods', namespace, name, labelSelector: '' };
            await client.delete(request);
            process.stderr.write(`pod "${name}" deleted\n`);
          }
        }
      });
    });
}
