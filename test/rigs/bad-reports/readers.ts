// Runs everything that reads the inputs, and says what is wrong with the result.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { WebSocket } from 'ws';
import { connect } from '../../../ctl/client/connection.ts';
import { callsOf } from '../../../ctl/console/calls.ts';
import { ClusterView } from '../../../ctl/console/cluster-view.ts';
import type { StreamHandler } from '../../../ctl/console/http-server.ts';
import { streamList, streamUsage } from '../../../ctl/console/list-streams.ts';
import { streamEvents, streamObject } from '../../../ctl/console/object-streams.ts';
import type { ClusterUpdate, Target } from '../../../ctl/console/protocol.ts';
import { streamVolumes } from '../../../ctl/console/volume-stream.ts';
import { guardTerminal } from '../../../ctl/output/terminal.ts';
import { program } from '../../../ctl/program.ts';
import { within } from '../../../daemon/lib/bounded-wait.ts';
import type { Cluster } from './cluster.ts';
import { customKinds, inputs } from './inputs.ts';
import {
  expect,
  expectHarmless,
  expectNotified,
  expectShortLines,
  expectSound,
  expectWitnesses,
  faultOf,
  maxSummaryLength,
} from './properties.ts';
import { witnesses } from './writers.ts';

/** The objects that the inputs describe, as the console names them. */
export const targets: readonly Target[] = [
  ...['agent', 'agent-2', 'agent-lost'].map((name) => ({ kind: 'Node', namespace: '', name })),
  ...['pvc-1', 'pvc-2'].map((name) => ({ kind: 'PersistentVolume', namespace: '', name })),
  ...inputs.flatMap(({ identity }) => {
    if (identity === undefined) return [];
    const isOwnKind = /cert-manager|example|^gateway.*/.test(identity.apiVersion) && identity.kind !== 'HTTPRoute';
    const kind = isOwnKind ? `${identity.kind}.${identity.apiVersion.split('/')[0]}` : identity.kind;
    return { kind, namespace: 'shop', name: identity.name };
  }),
];

const timeoutMs = 120_000;
const outputs = new AsyncLocalStorage<NodeJS.WritableStream>();
for (const stream of [process.stdout, process.stderr]) {
  const write = stream.write.bind(stream) as (...args: unknown[]) => boolean;
  stream.write = (chunk: string, ...rest: unknown[]) => outputs.getStore()?.write(chunk) ?? write(chunk, ...rest);
}

async function balsactl({ kubeconfig }: Cluster, line: string): Promise<string> {
  let output = '';
  function write(chunk: string): boolean {
    output += chunk;
    return true;
  }
  const terminal = { write } as NodeJS.WritableStream;
  guardTerminal(terminal);

  const { exitCode } = process;
  await outputs
    .run(terminal, () => program.parseAsync([`--kubeconfig=${kubeconfig}`, ...line.split(' ')]))
    .finally(() => (process.exitCode = exitCode));
  expectHarmless(output);
  return output;
}

/** Returns the messages of a stream of the console, merged, as soon as they are complete. */
async function follow<T extends object>(
  handler: StreamHandler,
  parameters: object,
  isComplete: (all: T) => unknown = () => true,
): Promise<T> {
  const closed = new AbortController();
  const all = {} as T;
  function send(text: string, done: () => void): void {
    if (isComplete(Object.assign(all, JSON.parse(text)))) closed.abort();
    done();
  }
  await handler({ send } as unknown as WebSocket, { ...parameters }, closed.signal).finally(() => closed.abort());
  return all;
}

type Check = readonly [name: string, run: () => Promise<unknown>];

function* commands(cluster: Cluster, asked: readonly Target[]): Generator<Check> {
  const command = (line: string, check: (output: string) => unknown): Check => [
    `balsactl ${line}`,
    async () => check(await balsactl(cluster, line)),
  ];
  const table = (line: string, witness: string): Check =>
    command(line, (output) => [expectSound(output), expectShortLines(output, witness)]);

  yield command('status', (output) => {
    expectSound(output, maxSummaryLength);
    for (const witness of [witnesses.pod, witnesses.node]) expectShortLines(output, witness);
    const [, running, total] = /Components: (\S+) of (\S+)/.exec(output) ?? [];
    expect(Number(running) >= 12 && Number(total) < 10_000, `${running} of ${total} components run`);
  });
  yield command('status --no-causes -o json', (output) => {
    expectSound(output, 4 * maxSummaryLength);
    // The parser remembers the flags of earlier commands, and may warn of them first.
    expectWitnesses(JSON.parse(output.slice(output.indexOf('{'))).problems);
  });
  yield command('status --no-causes -o yaml', (output) => expect(output.includes('pod/zoo/ledger'), 'no problems'));
  yield table('get nodes -o wide', witnesses.node);
  yield table('get pods -A -o wide', witnesses.pod);
  yield table('volume list', 'pvc-2');
  yield table('top nodes', witnesses.node);
  for (const line of ['volume list -o yaml', 'volume trash -A', 'top pods -A', 'events -A', 'get all -n shop'])
    yield command(line, (output) => expectSound(output));

  // Only `--passive` keeps `why` from connecting to the addresses that the inputs name.
  const why = (words: string): Check =>
    command(`why --passive ${words}`, (output) => {
      expect(output.length <= maxSummaryLength, `the output has ${output.length} characters`);
      if (!customKinds.test(output)) expectSound(output);
    });
  yield why('-n shop');
  yield why('-n shop -o yaml');
  yield command(`why --passive pod/${witnesses.pod} -n zoo`, (output) => {
    expectSound(output, maxSummaryLength);
    expect(output.includes('Cause: '), 'it finds no cause');
  });
  for (const { kind, namespace, name } of asked) {
    const words = `${kind.toLowerCase()}/${name}${namespace && ` -n ${namespace}`}`;
    yield why(words);
    yield command(`describe ${words}`, () => {});
  }
}

function* leader({ observe, http }: Cluster): Generator<Check> {
  yield ['notifications', async () => expectNotified(await observe())];
  yield [
    'metrics',
    async () => {
      const { code, text } = await http.get('/metrics');
      const lines = text.split('\n').filter((line) => /^balsa_(node_)?problem/.test(line));
      expect(
        code === 200 && text.includes('balsa_node_problem{'),
        `the answer is ${code}, without the nodes' problems`,
      );
      expectHarmless(text);
      expectSound(lines.join('\n'), maxSummaryLength / 4);
    },
  ];
}

function* consoleData({ kubeconfig }: Cluster, asked: readonly Target[], stopped: AbortSignal): Generator<Check> {
  const flags = { kubeconfig };
  const client = connect(flags);
  stopped.addEventListener('abort', () => client[Symbol.dispose]());
  const scope = { only: undefined, fallback: 'default' };
  const calls = callsOf({ control: client } as Parameters<typeof callsOf>[0]);
  const sound = (name: string, read: () => Promise<unknown>): Check => [
    `console: ${name}`,
    async () => expectSound(JSON.stringify((await read()) ?? null)),
  ];
  const expectNumbers = (values: readonly unknown[]): void =>
    expect(values.every(Number.isFinite), 'the page gets something else for a number');

  yield sound('overview', async () => {
    const view = new ClusterView({ client, flags, scope, identity: { user: 'a', server: 'a' }, stopped });
    const isComplete = ({ rows, problems, servers }: ClusterUpdate) => rows && problems && servers;
    const update = await follow<ClusterUpdate>((socket, _, closed) => view.stream(socket, closed), {}, isComplete);
    const { rows = [], problems, servers } = update;
    expect(!problems?.error && !servers?.unavailable, `it says: ${problems?.error ?? servers?.unavailable}`);
    expect(JSON.stringify(problems).includes(`Pod/zoo/${witnesses.pod}`), `${witnesses.pod} is not listed`);
    expectSound(JSON.stringify([problems, rows]), 4 * maxSummaryLength);
    expect(
      rows.every(({ status, detail }) => typeof status === 'string' && typeof detail === 'string'),
      'the page gets something else for a text',
    );
    return update;
  });
  yield sound('warnings', async () => expectNumbers((await calls.warnings({})).warnings.map(({ time }) => time)));
  yield sound('usage', () => follow(streamUsage(client, scope), { namespace: '', name: '' }));
  yield sound('volumes', async () => {
    const message = await follow<{ volumes: Record<string, object> }>(streamVolumes(client), { id: '' });
    const figures = Object.values(message.volumes).flatMap(Object.entries);
    expectNumbers(figures.filter(([name]) => /Bytes|inodes/.test(name)).map(([, value]) => value));
    expect(figures.length > 0, 'no volume is listed');
    return message;
  });
  yield sound('history of usage', async () => {
    const history = await calls.usageHistory({ kind: 'Node', namespace: '', name: 'agent' }).catch((error: Error) => {
      expectSound(error.message);
    });
    if (history) expectNumbers([history.diskBytes, ...history.samples.flat()]);
  });
  for (const target of asked) {
    const { kind, name } = target;
    yield sound(`list of ${kind}`, () => follow(streamList(client, scope), { kind, namespace: '' }));
    yield sound(`page of ${kind} ${name}`, async () => {
      const [{ error }, events] = await Promise.all([
        follow<{ error?: string }>(streamObject(client), target),
        follow(streamEvents(client), target),
      ]);
      expect(!error, `it says: ${error}`);
      return events;
    });
  }
}

/** Returns the faults. `asked` are the objects that are looked at one by one, besides the views of the whole cluster. */
export async function readAll(cluster: Cluster, asked: readonly Target[]): Promise<string[]> {
  const stopped = new AbortController();
  const faults: string[] = [];
  async function run([name, check]: Check): Promise<void> {
    try {
      expect(
        await within(
          timeoutMs,
          check().then(() => true),
        ),
        'it hangs',
      );
    } catch (error) {
      faults.push(faultOf(name, error));
    }
  }

  // The commands share one parser. The console mostly waits for its timers.
  const inTurn = async (): Promise<void> => {
    for (const check of [...commands(cluster, asked), ...leader(cluster)]) await run(check);
  };
  await Promise.all([inTurn(), ...consoleData(cluster, asked, stopped.signal).map(run)]);
  stopped.abort();
  return faults;
}

/** Returns the errors in the server's log that show a slip, and no refusal. */
export function faultsInLog({ log }: Cluster): string[] {
  return log.flatMap(({ err, msg }) => {
    const { type = '', stack = '' } = (err ?? {}) as { type?: string; stack?: string };
    return /^(Type|Range|Syntax|URI)Error$/.test(type)
      ? `the server's log: ${msg}: ${stack.split('\n', 3).join()}`
      : [];
  });
}
