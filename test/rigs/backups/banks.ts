// A PostgreSQL and a SQLite that transfer money between accounts, and the checks of their restored files.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { eventually } from '../../harness/test-node.ts';
import { claim, deploymentWithClaim } from '../../harness/volumes.ts';

const [postgres, sqlite] = [fetched.postgresql(), fetched.sqlite()];
const accounts = 20_000;
const half = accounts / 2;

const tables = `create table accounts (id integer primary key, balance integer, filler text);
  create index balances on accounts (balance);
  create table transfers (n integer primary key);
  with recursive ids(id) as (select 0 union all select id + 1 from ids where id < ${accounts - 1})
    insert into accounts select id, 0, '${'x'.repeat(400)}' from ids;`;
const next = '(select coalesce(max(n), 0) + 1 from transfers)';
/** The lower half of the accounts pays the upper half. */
const transfer = `update accounts set balance = balance - 1 where id = ${next} * 7919 % ${half};
  update accounts set balance = balance + 1 where id = ${half} + ${next} * 613 % ${half};
  insert into transfers select ${next};`;
/** Three equal numbers, and 0. */
const audit = `select count(*), max(n), (select sum(balance) from accounts where id >= ${half}), (select sum(balance) from accounts)
  from transfers`;

const script = `cd /data; export PATH=${postgres}/bin:${sqlite}/bin:$PATH PGHOST=127.0.0.1 PGDATA=/data/pgdata
initdb --no-sync --no-locale --data-checksums --wal-segsize=1 --waldir=/wal/pg_wal
pg_ctl start -o '-c unix_socket_directories= -c shared_buffers=16MB -c log_checkpoints=off'
psql -c "$TABLES" -c 'create extension amcheck'
sqlite3 lite.db 'pragma journal_mode=wal' "$TABLES"
psql -c "do \\$\\$ begin loop $TRANSFER commit; perform pg_sleep(0.01); end loop; end \\$\\$" &
while sleep 2; do psql -qc checkpoint; done &
while usleep 10000; do echo "begin; $TRANSFER commit;"; done | sqlite3 -cmd 'pragma wal_autocheckpoint=100' lite.db &
sleep 1; touch ready; wait`;

/** A Deployment that runs both. Its claim `<name>` has their files, and `<name>-wal` has PostgreSQL's WAL. */
export function bankObjects(name: string, storageClassName: string): object[] {
  // The programs and the C library come from the host, in place of an image.
  const hostPaths = [postgres, sqlite, '/lib', '/lib64'].filter((path) => existsSync(path));
  const container = {
    command: ['sh', '-ec', script],
    env: Object.entries({ TABLES: tables, TRANSFER: transfer }).map(([name, value]) => ({ name, value })),
    volumeMounts: [
      { name: 'wal', mountPath: '/wal' },
      { name: 'users', mountPath: '/etc/passwd', subPath: 'passwd' },
      ...hostPaths.map((mountPath, index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
    ],
  };
  const volumes = [
    { name: 'wal', persistentVolumeClaim: { claimName: `${name}-wal` } },
    { name: 'users', configMap: { name: 'users' } },
    ...hostPaths.map((path, index) => ({ name: `host-${index}`, hostPath: { path } })),
  ];
  const securityContext = { runAsUser: 999, runAsGroup: 999 };
  const data = { passwd: 'postgres:x:999:999::/:/bin/sh\n' };
  return [
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'users' }, data },
    ...[name, `${name}-wal`].map((each) => claim(each, { storageClassName })),
    deploymentWithClaim(name, { container, volumes, securityContext, terminationGracePeriodSeconds: 0 }),
  ];
}

/** Returns the number of transfers. */
function balanced(row: string): number {
  const [count, last, received, total] = row.trim().split('|').map(Number);
  if (!(count > 0) || count !== last) throw new Error(`${count} of ${last} transfers are there`);
  if (received !== count || total !== 0)
    throw new Error(`${count} transfers gave ${received}, and the sum is ${total}`);
  return count;
}

async function output(program: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(program, args, { timeout: 120_000 });
  if (code !== 0) throw new Error(`${stdout}${stderr}`.slice(0, 300));
  return stdout;
}

export async function checkSqlite(data: string): Promise<number> {
  const query = (sql: string): Promise<string> => output(`${sqlite}/bin/sqlite3`, join(data, 'lite.db'), sql);
  const problems = await query('pragma integrity_check(3)');
  if (problems !== 'ok\n') throw new Error(problems);
  return balanced(await query(audit));
}

/** Starts PostgreSQL on the restored directories, without a network. It refuses root, so root gets another ID. */
export async function checkPostgres(data: string, wal: string): Promise<number> {
  const [directory, sockets] = [join(data, 'pgdata'), mkdtempSync(join(tmpdir(), 'balsa-pg-'))];
  execFileSync(
    'sh',
    ['-ec', 'rm postmaster.pid; ln -sfn "$1" pg_wal; chown -R 0:0 . "$1"', 'sh', join(wal, 'pg_wal')],
    {
      cwd: directory,
    },
  );
  const settings = ['listen_addresses=', `unix_socket_directories=${sockets}`, 'fsync=off'].flatMap((each) => [
    '-c',
    each,
  ]);
  const asUser = ['--net', '--ipc', '--map-user=999', '--map-group=999'];
  const server = spawn('unshare', [...asUser, `${postgres}/bin/postgres`, '-D', directory, ...settings]);
  const exit = once(server, 'close');
  let log = '';
  server.stderr.on('data', (chunk) => (log += chunk));
  const client = (program: string, ...args: string[]): Promise<string> =>
    output(`${postgres}/bin/${program}`, `--host=${sockets}`, '--username=postgres', ...args);
  try {
    await eventually('PostgreSQL has started or ended', () => server.exitCode !== null || client('pg_isready'));
    if (server.exitCode !== null) throw new Error(log.match(/(PANIC|FATAL): +(?!the database system).*/)?.[0] ?? log);
    await client('pg_amcheck', '--heapallindexed', 'postgres');
    return balanced(await client('psql', '--no-psqlrc', '-At', '-c', audit));
  } finally {
    server.kill('SIGQUIT');
    await exit;
    rmSync(sockets, { recursive: true });
  }
}
