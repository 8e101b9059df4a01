// A PostgreSQL with pgbench's tables in a pod, and pgbench as its client outside the pod.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { runCommand } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { eventually } from '../../harness/test-node.ts';
import { deploymentWithClaim } from '../../harness/volumes.ts';

const postgres = fetched.postgresql();
export const postgresUser = 999;
export const hourMs = 3_600_000;
const mebibytesPerScale = 14.95;
const transactionsPerSecond = 50;

async function output(program: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(program, args, { timeout: hourMs });
  if (code !== 0) throw new Error(`${program} has failed: ${stdout}${stderr}`);
  return stdout.trim();
}

/** Fills a new data directory. PostgreSQL refuses root, so root gets another ID. */
export async function createDatabase(directory: string, mebibytes: number): Promise<void> {
  const script = `export PATH=${postgres}/bin:$PATH PGDATA=$1 PGHOST=@pgbench PGUSER=postgres
initdb -U postgres --no-sync --no-locale --data-checksums
pg_ctl start -l /dev/null -o '-k @pgbench -c listen_addresses= -c fsync=off -c wal_level=minimal -c max_wal_senders=0'
trap 'pg_ctl stop -t 600' EXIT
pgbench --initialize --quiet --scale=${Math.ceil(mebibytes / mebibytesPerScale)}`;
  const asNobody = ['--net', '--ipc', '--map-user=65534', '--map-group=65534'];
  await output('unshare', ...asNobody, 'sh', '-ec', script, 'sh', directory);
}

/** A Deployment that serves `pgdata` of the claim `name`, with default settings, on a socket in the host's `sockets`. */
export function postgresDeployment(name: string, sockets: string): object {
  // The programs and the C library come from the host, in place of an image.
  const hostPaths = [postgres, '/lib', '/lib64'].filter((path) => existsSync(path));
  const script = `until [ -d /data/pgdata ]; do sleep 1; done
exec ${postgres}/bin/postgres -D /data/pgdata -k /sockets -c listen_addresses=`;
  const container = {
    command: ['sh', '-ec', script],
    // The official image stops with SIGINT too, which does not wait for the clients.
    lifecycle: { preStop: { exec: { command: ['sh', '-c', 'kill -INT 1'] } } },
    volumeMounts: [
      { name: 'sockets', mountPath: '/sockets' },
      ...hostPaths.map((mountPath, index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
    ],
  };
  const volumes = [
    { name: 'sockets', hostPath: { path: sockets } },
    ...hostPaths.map((path, index) => ({ name: `host-${index}`, hostPath: { path } })),
  ];
  const securityContext = { runAsUser: postgresUser, runAsGroup: postgresUser };
  return deploymentWithClaim(name, { container, volumes, securityContext, terminationGracePeriodSeconds: 30 });
}

const connection = (sockets: string): string[] => [`--host=${sockets}`, '--username=postgres'];

const query = (sockets: string, sql: string): Promise<string> =>
  output(`${postgres}/bin/psql`, ...connection(sockets), '--no-psqlrc', '-At', '-c', sql);

/** Waits until the database answers, and returns how many of pgbench's transactions it has. */
export async function countTransactions(sockets: string): Promise<number> {
  const count = () => query(sockets, 'select count(*) from pgbench_history');
  return Number(await eventually('PostgreSQL answers', count, 600_000, 500));
}

/** Rejects unless all tables and indexes are sound, and the accounts, tellers, branches and history agree. */
export async function checkDatabase(sockets: string): Promise<void> {
  await output(`${postgres}/bin/pg_amcheck`, ...connection(sockets), '--install-missing', 'postgres');
  const columns = { accounts: 'abalance', tellers: 'tbalance', branches: 'bbalance', history: 'delta' };
  const sums = Object.entries(columns).map(([table, column]) => `(select sum(${column}) from pgbench_${table})`);
  const row = await query(sockets, `select ${sums.join(', ')}`);
  if (new Set(row.split('|')).size !== 1) throw new Error(`the balances differ: ${row}`);
}

/**
 * Runs `work` under pgbench, which connects again if the database restarts. Returns the longest time between two
 * transactions, and their rate. There is one connection, so every wait of the client shows in the times of its history.
 * pgbench's random schedule alone makes pauses of up to about 0.2 s.
 */
export async function underLoad<T>(sockets: string, work: () => Promise<T>) {
  const options = [...connection(sockets), '--no-vacuum', `--rate=${transactionsPerSecond}`];
  const loop = 'while :; do "$@" --time=86400 postgres; sleep 0.2; done';
  const command = ['--pid', '--kill-child', 'sh', '-c', loop, 'sh', `${postgres}/bin/pgbench`, ...options];
  const client = spawn('unshare', command, { stdio: 'ignore' });
  const exit = once(client, 'exit');
  const nextCommit = async (): Promise<void> => {
    const before = await countTransactions(sockets);
    await eventually('pgbench commits', async () => (await countTransactions(sockets)) > before + 10, 600_000, 500);
  };

  try {
    await nextCommit();
    const began = await query(sockets, 'select max(mtime) from pgbench_history');
    const value = await work();
    await nextCommit();
    const pauses = `select extract(epoch from mtime - lag(mtime) over (order by mtime)) as pause
      from pgbench_history where mtime >= '${began}'`;
    const row = await query(sockets, `select max(pause), 1 / avg(pause) from (${pauses})`);
    const [stallSeconds, rate] = row.split('|').map(Number) as [number, number];
    return { value, stallSeconds, rate };
  } finally {
    client.kill('SIGKILL');
    await exit;
  }
}
