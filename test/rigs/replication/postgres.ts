import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand, sh } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { postgresProgram } from '../volumes/manifests.ts';
import type { StorageMachine } from './machine.ts';
import type { Site } from './site.ts';

export const accounts = 1000;
export const psqlFlags = ['--no-psqlrc', '--quiet', '--no-align', '--tuples-only', '--set=ON_ERROR_STOP=1'];

/** Each transfer takes the next position, so two histories that have forked give one position away twice. */
const schema = `create extension amcheck
create table accounts (id int primary key, balance int not null)
insert into accounts select generate_series(0, ${accounts - 1}), 0
create table transfers (id int primary key, position int unique, payer int, payee int, amount int)
update pg_database set datistemplate = false
drop database template0
drop database template1
`;

const settings = `listen_addresses = '*'
unix_socket_directories = ''
shared_buffers = 8MB
max_connections = 20
min_wal_size = 2MB
max_wal_size = 8MB
checkpoint_timeout = 30s
recovery_init_sync_method = syncfs
log_checkpoints = off`;

/** Returns a directory with `pgdata.tar`. initdb runs on the host, where it is several times faster. */
function initialFiles({ share }: Site): string {
  const directory = join(share, 'postgres');
  if (existsSync(directory)) return directory;

  mkdirSync(directory);
  const asUser = (program: string, args: string, input = '') =>
    execFileSync('unshare', ['--map-user=nobody', postgresProgram(program), ...args.split(' ')], {
      cwd: directory,
      input,
    });
  asUser('initdb', '--no-sync --no-locale --data-checksums --wal-segsize=1 --username=postgres --auth=trust pgdata');
  asUser('postgres', '--single -F --exit_on_error=on -D pgdata postgres', schema);
  sh(
    `echo "${settings}" > pgdata/postgresql.conf; echo 'host all all all trust' > pgdata/pg_hba.conf
    tar --create --remove-files --file=pgdata.tar pgdata`,
    directory,
  );
  return directory;
}

export interface PostgresOptions {
  readonly name: string;
  readonly port: number;
  /** The spec of its claim, `data-<name>-0`. */
  readonly claim: { readonly storageClassName: string; readonly size: string };
  /** Further fields of the pod. */
  readonly pod?: object;
}

/** Creates a StatefulSet, whose PostgreSQL listens at the address of its node. */
export async function deployPostgres(site: Site, { name, port, claim, pod }: PostgresOptions): Promise<void> {
  // The programs and the C library come from the machine, in place of an image.
  const initial = initialFiles(site);
  const hostPaths = [fetched.postgresql(), initial, '/lib', '/lib64'];
  const script = `cd /data
    test -e initialized || { tar xf ${initial}/pgdata.tar; sync; touch initialized; sync; }
    exec ${postgresProgram('postgres')} -D pgdata -p ${port}`;
  const container = {
    name: 'postgres',
    image: 'balsa.local/demo:v1',
    command: ['sh', '-ec', script],
    ports: [{ containerPort: port, hostPort: port }],
    // The official image's stop signal. After SIGTERM, PostgreSQL waits for its clients.
    lifecycle: { preStop: { exec: { command: ['sh', '-c', 'kill -INT 1'] } } },
    volumeMounts: [
      { name: 'data', mountPath: '/data' },
      ...hostPaths.map((mountPath, index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
    ],
  };
  const podSpec = {
    securityContext: { runAsUser: 999, runAsGroup: 999 },
    containers: [container],
    volumes: hostPaths.map((path, index) => ({ name: `host-${index}`, hostPath: { path } })),
    ...pod,
  };

  const { storageClassName, size } = claim;
  const claimSpec = { storageClassName, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: size } } };
  const labels = { app: name };
  const spec = {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: podSpec },
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec }],
  };
  await site.server.apply({ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name }, spec });
}

export interface Endpoint {
  readonly machine: StorageMachine;
  readonly port: number;
}

export const clientCommand = (
  { machine, port }: Endpoint,
  program: string,
  args: readonly string[],
): [string, string[]] => [
  postgresProgram(program),
  [`--host=${machine.namespace.address}`, `--port=${port}`, '--username=postgres', ...args],
];

/** Returns the output of one of PostgreSQL's client programs. */
export async function runClient(endpoint: Endpoint, program: string, args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand(...clientCommand(endpoint, program, args), { timeout: 300_000 });
  if (code !== 0) throw new Error(`${program}: exit ${code}\n${stdout.slice(0, 1000)}${stderr}`);
  return stdout.trim();
}

export const sql = (endpoint: Endpoint, query: string): Promise<string> =>
  runClient(endpoint, 'psql', [...psqlFlags, '--command', query]);
