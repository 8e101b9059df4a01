import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { eventually, lastAnswer } from '../../../daemon/lib/testing/eventually.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { type Cluster, startUntil } from './cluster.ts';

const columns = (text: string): string[][] =>
  text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => line.trim().split(/\s+/));

/** Opens a silent connection to each TCP port of a balsad, and returns the minutes after which each is probed. */
export async function minutesUntilProbed({ outside }: Cluster, node: TestNode): Promise<Map<number, number>> {
  const { namespace } = node;
  const ports = columns(await namespace.exec(['ss', '-Hltnp']))
    .filter((row) => row[5]?.includes(`pid=${node.pid},`) && /^(0\.0\.0\.0|\*|\[::\]):/.test(row[3]))
    .map((row) => Number(row[3].split(':').at(-1)));
  const host = outside();
  const connects = ports.map((port) => `exec {fd}<>/dev/tcp/${namespace.address}/${port}`).join('; ');
  const client = await startUntil(host, ['bash', '-ec', `${connects}; echo connected; read`], /connected/);
  const minutesOf = async (port: number): Promise<number> => {
    const read = () => namespace.exec(['ss', '-Htnop', `dst ${host.address} and sport = :${port}`]);
    const minutes = async (): Promise<number> => {
      const timer = /keepalive,(?:(\d+)min)?/.exec(await read());
      return timer === null ? Number.POSITIVE_INFINITY : Number(timer[1] ?? 0);
    };
    // The options are set when balsad accepts the connection.
    return lastAnswer(minutes, (found) => found <= 2, 20_000);
  };
  try {
    return new Map(await Promise.all(ports.map(async (port) => [port, await minutesOf(port)] as const)));
  } finally {
    client.kill();
  }
}

/** Pulls the cable of a host whose kubectl and balsactl each run an exec on the agent. Throws unless both commands end. */
export async function pullClientsCable({ server, agent, outside }: Cluster): Promise<void> {
  await server.apply(pod('shell', { image: 'balsa.local/demo:v1', nodeName: agent.name }));
  await server.kubectl(['wait', '--timeout=110s', '--for=condition=Ready', 'pod/shell']);
  const host = outside();
  const exec = [`--kubeconfig=${server.kubeconfig}`, 'exec', '-i', 'shell'];
  const command = (name: string): string[] => ['--', 'sh', '-c', `echo started; read ${name}`];
  const { address } = server.namespace;
  const clients = await Promise.all([
    startUntil(host, ['kubectl', `--server=https://${address}:6443`, ...exec, ...command('from_kubectl')], /started/),
    startUntil(
      host,
      [...server.programs.balsactl, `--server=${address}`, ...exec, ...command('from_balsactl')],
      /started/,
    ),
  ]);
  const running = async (): Promise<string[]> =>
    (await server.kubectl(['exec', 'shell', '--', 'ps', '-o', 'args'])).match(/from_\w+/g) ?? [];
  try {
    if ((await running()).length !== 2) throw new Error('the execs do not run');
    host.connect(false);
    const haveEnded = async (): Promise<boolean> => {
      const left = await running();
      if (left.length > 0) throw new Error(`still running: ${left.join(', ')}`);
      return true;
    };
    await eventually("the end of a vanished client's execs", haveEnded, 240_000, 5000);
  } finally {
    for (const client of clients) client.kill('SIGKILL');
    await server.kubectl(['delete', 'pod', 'shell']);
  }
}
