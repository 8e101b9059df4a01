import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { imageArchive } from '../../../scripts/image-archive.mjs';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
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
`;

/** Everything else is PostgreSQL's default. Add no setting that makes a stop or a recovery cheaper than a user's. */
const settings = `listen_addresses = '*'
unix_socket_directories = ''`;

const image = 'example.test/postgres:1';

/** On the volume. It gets the line `hook` from the preStop hook, and `start` or `start after a crash` from each start. */
const eventsFile = '/data/events';

/** Returns a directory with `pgdata.tar`. initdb runs on the host, where it is several times faster. */
function initialFiles({ share }: Site): string {
  const directory = join(share, 'postgres');
  if (existsSync(directory)) return directory;

  mkdirSync(directory);
  const asUser = (program: string, args: string, input = '') =>
    execFileSync('unshare', ['--map-user=nobody', postgresProgram(program), ...args.split(' ')], {
      cwd: directory,
      input,
      stdio: 'pipe',
    });
  asUser('initdb', '--no-sync --no-locale --data-checksums --username=postgres --auth=trust pgdata');
  asUser('postgres', '--single -F --exit_on_error=on -D pgdata postgres', schema);
  sh(
    `echo "${settings}" > pgdata/postgresql.conf; echo 'host all all all trust' > pgdata/pg_hba.conf
    tar --create --remove-files --file=pgdata.tar pgdata`,
    directory,
  );
  return directory;
}

/** Gives every node an image with a shell and the official image's stop signal. After SIGTERM, PostgreSQL waits for its clients. */
export async function importImage({ share, server }: Site): Promise<void> {
  const files = [
    { name: 'bin', type: 'directory' as const, mode: 0o755 },
    { name: 'bin/busybox', mode: 0o755, content: readFileSync(staticBusybox()!) },
    ...['sh', 'tar', 'sync', 'touch'].map((name) => ({
      name: `bin/${name}`,
      type: 'symlink' as const,
      linkname: 'busybox',
    })),
  ];
  const { archive } = await imageArchive([
    { name: image, files, config: { Env: ['PATH=/bin'], StopSignal: 'SIGINT' } },
  ]);
  const file = join(share, 'postgres-image.tar');
  writeFileSync(file, archive);
  await server.balsactlOutput('image', 'import', file);
}

const imports = new WeakMap<Site, Promise<void>>();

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
  if (!imports.has(site)) imports.set(site, importImage(site));
  await imports.get(site);

  // The programs and the C library come from the machine, which is faster than a large image.
  const initial = initialFiles(site);
  const hostPaths = [fetched.postgresql(), initial, '/lib', '/lib64'];
  const script = `cd /data
    test -e initialized || { tar xf ${initial}/pgdata.tar; sync; touch initialized; sync; }
    if test -e pgdata/postmaster.pid; then echo start after a crash; else echo start; fi >> ${eventsFile}
    exec ${postgresProgram('postgres')} -D pgdata -p ${port}`;
  const container = {
    name: 'postgres',
    image,
    command: ['sh', '-ec', script],
    ports: [{ containerPort: port, hostPort: port }],
    lifecycle: { preStop: { exec: { command: ['sh', '-c', `echo hook >> ${eventsFile}`] } } },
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

/** Returns the lines of `eventsFile`. A power cut may lose the last of them. */
export async function startsAndStops(endpoint: Endpoint): Promise<string[]> {
  return (await sql(endpoint, `select encode(pg_read_binary_file('${eventsFile}'), 'escape')`)).split('\n');
}
