import { randomBytes } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type Command, Option } from 'commander';
import { loadConfig } from '../../daemon/config/config.ts';
import { usesS3 } from '../../daemon/config/s3-options.ts';
import { type ClusterLabel, parseLabel } from '../../daemon/snapshots/label.ts';
import { restoreCluster } from '../../daemon/snapshots/restore-cluster.ts';
import { snapshotsInBucket } from '../../daemon/snapshots/s3/object-names.ts';
import { defaultKeep } from '../../daemon/snapshots/schedule-config.ts';
import { writeSnapshot } from '../../daemon/snapshots/snapshot-directory.ts';
import { snapshotMessage } from '../../daemon/snapshots/snapshot-message.ts';
import { type SnapshotStatus, snapshotStatus } from '../../daemon/store/snapshot/snapshot-file.ts';
import type { ListSnapshotsResponse, SnapshotSchedule } from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import type { ControlClient } from '../client/services.ts';
import { type OpenFlags, passwordFileOption, withOpenSnapshot } from '../cluster/open-snapshot.ts';
import { addBucketOptions, type BucketFlags, namedBucket } from '../cluster/snapshot-bucket.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { readOptions, serviceOptionsFile } from '../installation/service-options.ts';
import { type ConfirmFlags, checkLosses, confirmLosses, type Loss } from '../losses/report.ts';
import { scheduleLosses } from '../losses/snapshots.ts';
import { formatAge, formatBytes, formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, serialize, tell } from '../output/output.ts';
import { showProgress } from '../output/progress.ts';
import type { RepositoryFlags } from '../recovery/given-repository.ts';
import type { RecoveryFlags } from '../recovery/restore-from-repository.ts';
import { preferOption } from './volume-backups.ts';

interface SaveFlags extends OutputFlags, BucketFlags {
  readonly withoutKeys?: boolean;
}

async function* received(client: ControlClient, withoutKeys: boolean): AsyncGenerator<Buffer> {
  let expected = 0;
  using progress = showProgress('saving', () => expected);
  for await (const { chunk, size } of client.saveSnapshot({ withoutKeys })) {
    expected = Number(size);
    progress.add(chunk.length);
    yield chunk;
  }
}

/** The file is there when it is whole, and not before. */
async function writeTo(path: string, content: () => AsyncIterable<Buffer>): Promise<void> {
  if (path === '-') {
    if (process.stdout.isTTY) throw new Error('standard output is a terminal: name a file, or pipe this somewhere');
    // Standard output is not ours to close.
    return pipeline(content(), process.stdout as Writable, { end: false });
  }
  if (existsSync(path)) throw new Error(`${path} is there already: choose another name`);
  const draft = `${path}.${randomBytes(4).toString('hex')}.part`;
  await writeSnapshot({ path, draft }, content());
}

export const save = (client: ControlClient, path: string, withoutKeys: boolean): Promise<void> =>
  writeTo(path, () => received(client, withoutKeys));

function refuseOutputFormat(file: string, { output }: OutputFlags): void {
  if (file === '-' && output)
    throw new UsageError(`-o ${output}: standard output is taken by the snapshot: name a file`);
}

async function decrypt(name: string, output: string, flags: OpenFlags & OutputFlags): Promise<void> {
  refuseOutputFormat(output, flags);
  await withOpenSnapshot(name, flags, async (path) => {
    await snapshotStatus(path);
    await writeTo(output, () => createReadStream(path));
  });
  if (output !== '-') tell(flags, `${output}: decrypted; keep this file secret`, { file: output });
}

async function upload(client: ControlClient, name: string, flags: SaveFlags): Promise<void> {
  const request = { name, withoutKeys: flags.withoutKeys ?? false };
  const saved = await client.uploadSnapshot(request);
  tell(flags, `${saved.path}: uploaded and verified, ${formatBytes(Number(saved.size))}`, saved);
}

const labelIn = ({ label }: SnapshotStatus): ClusterLabel | undefined => parseLabel(label);

const hasSecretsKey = (label: ClusterLabel | undefined): boolean => (label?.secretsKeys?.keys.length ?? 0) > 0;

function describe(path: string, summary: SnapshotStatus, isEncrypted: boolean): string {
  const label = labelIn(summary);
  const included = (warning: string): string => (isEncrypted ? 'included' : `included: ${warning}`);
  const rows: readonly (readonly [string, string])[] = [
    ['File', `${path}: whole, ${formatBytes(summary.totalSize)}`],
    ['Encrypted', isEncrypted ? 'yes' : 'no'],
    ['Revision', String(summary.revision)],
    ['Total keys', String(summary.totalKeys)],
    ['Taken', label === undefined ? 'unknown: not by balsactl' : `${label.takenAt} on ${label.server}`],
    ['Servers', label?.servers.join(', ') ?? 'unknown'],
    [
      'Cluster keys',
      label === undefined || label.keys.length === 0 ? 'not included' : included('keep this file secret'),
    ],
    ...(hasSecretsKey(label) ? [['Secrets key', included('anyone with this file can read the Secrets')] as const] : []),
  ];
  return rows.map(([name, value]) => `${`${name}:`.padEnd(14)}${value}\n`).join('');
}

function report(file: string, summary: SnapshotStatus, flags: OutputFlags, isEncrypted = false): void {
  if (!flags.output) return void process.stdout.write(describe(file, summary, isEncrypted));
  const { keys, secretsKeys: _, ...label } = labelIn(summary) ?? {};
  process.stdout.write(
    serialize(flags, {
      file,
      ...summary,
      ...label,
      label: undefined,
      needsPassword: isEncrypted,
      hasKeys: (keys?.length ?? 0) > 0,
      hasSecretsKey: hasSecretsKey(labelIn(summary)),
    }),
  );
}

interface RestoreFlags extends RecoveryFlags, OpenFlags {
  readonly nodeName?: string;
  readonly nodeIp?: string;
  readonly role?: string;
  readonly member: readonly string[];
  readonly clusterToken?: string;
}

const recovery = () => import('../recovery/restore-from-repository.ts');

const namesRepository = ({ backupConfig, repository }: RepositoryFlags): boolean =>
  backupConfig !== undefined || repository !== undefined;

const addRepositoryOptions = (command: Command): Command =>
  command
    .addOption(
      new Option('--backup-config <file>', 'use the restic repository that this backup configuration names').conflicts(
        's3',
      ),
    )
    .addOption(
      new Option(
        '--repository [location]',
        "use a restic repository with restic's variables, such as RESTIC_PASSWORD",
      ).conflicts(['s3', 'backupConfig']),
    );

async function restore(name: string | undefined, flags: RestoreFlags): Promise<void> {
  const {
    member,
    clusterToken,
    replace = false,
    output,
    backupConfig: _,
    passwordFile,
    volumes,
    prefer,
    dryRun,
    trial,
    ...own
  } = flags;
  const usesRepository = namesRepository(flags) || (name === undefined && flags.s3 !== true);
  // This form starts the service, so it must agree with it.
  const ofService = usesRepository && own.dataDir === undefined ? readOptions(serviceOptionsFile) : {};
  const config = loadConfig(own, { ...ofService, ...process.env, ...(usesRepository && { BALSA_BACKUP_CONFIG: '' }) });
  if (!config.role.includes('server')) throw new UsageError('--role: a snapshot is restored to a server');
  if (usesRepository && member.length > 0)
    throw new UsageError('--member: restore one server from the repository, and let the others join it');
  if (usesRepository && passwordFile !== undefined)
    throw new UsageError('--password-file is for a snapshot file or a bucket: name the snapshot');
  if (usesRepository) return (await recovery()).restoreFromRepository(config, name, flags);
  if (name === undefined) throw new UsageError('name the snapshot: balsactl snapshot list --s3 shows them');
  if (volumes !== undefined || prefer !== undefined || dryRun || trial)
    throw new UsageError('--trial, --volumes, --prefer and --dry-run need --backup-config or --repository');
  const named = member.map((text) => {
    const [name = '', address = ''] = text.split('=');
    if (name === '' || address === '') throw new UsageError(`--member ${text}: as in --member node-1=10.0.0.1`);
    return { name, address };
  });
  const servers = named.length === 0 ? [{ name: config.nodeName, address: config.nodeIp }] : named;
  if (!servers.some(({ name, address }) => name === config.nodeName && address === config.nodeIp))
    throw new UsageError(`--member: this server is not among them: add --member ${config.nodeName}=${config.nodeIp}`);
  if (servers.length > 1 && clusterToken === undefined)
    throw new UsageError('--cluster-token: any text, the same on each of the servers and new for each restore');
  const { label, revision, keptIn, hints } = await withOpenSnapshot(name, flags, async (snapshot) => {
    const label = labelIn(await snapshotStatus(snapshot));
    const token = clusterToken === undefined ? {} : { clusterToken };
    return { label, ...(await restoreCluster({ snapshot, label, config, servers, replace, ...token })) };
  });
  tell({ output }, `${config.dataDir} restored at revision ${revision}`, { dataDir: config.dataDir, revision, keptIn });
  const notes = [
    keptIn === undefined ? undefined : `the previous data is kept in ${keptIn}`,
    ...hints,
    label !== undefined && !label.servers.includes(config.nodeName)
      ? `${config.nodeName} was not a server of that cluster (${label.servers.join(', ')}): local volumes belong to a node by its name`
      : undefined,
    label?.encrypted === true && label.options === undefined
      ? 'Secrets are encrypted: start balsad with the same --encryption-provider-config as before'
      : undefined,
    usesS3(config) ? 'the --etcd-s3-* options are not restored: give them to balsad to go on uploading' : undefined,
    `start balsad here${servers.length > 1 ? ' when every server is restored' : ', then let other servers join: balsactl token create --role server'}`,
  ];
  for (const note of notes) if (note !== undefined) process.stderr.write(`hint: ${note}\n`);
}

const scheduleText = (schedule: SnapshotSchedule | undefined): string =>
  schedule === undefined || schedule.everySeconds === 0n
    ? 'no schedule'
    : `${schedule.cron ? `at "${schedule.cron}"` : `every ${formatAge(Number(schedule.everySeconds))}`}, ${schedule.keep === 0 ? 'all' : `the last ${schedule.keep}`} are kept on each server`;

async function replacedSchedule(client: ControlClient, wanted: SnapshotSchedule): Promise<Loss[]> {
  const present = await client.listSnapshots({});
  const before = scheduleText(present.schedule);
  const isReplaced = Boolean(present.schedule?.everySeconds) && before !== scheduleText(wanted);
  return [...(isReplaced ? [`this replaces the schedule: ${before}`] : []), ...scheduleLosses(present, wanted)];
}

async function setSchedule(
  client: ControlClient,
  wanted: SnapshotSchedule,
  flags: OutputFlags & ConfirmFlags,
): Promise<void> {
  await confirmLosses(await checkLosses(() => replacedSchedule(client, wanted)), flags);
  const set = await client.scheduleSnapshots(wanted);
  tell(flags, `snapshots: ${scheduleText(set)}`, set);
}

/** A bucket that the command line names is asked directly, so that no cluster is needed. */
async function list(program: Command, flags: BucketFlags): Promise<ListSnapshotsResponse> {
  const bucket = flags.s3 === true ? namedBucket(flags) : undefined;
  if (bucket !== undefined)
    return { schedule: undefined, failure: '', snapshots: (await snapshotsInBucket(bucket)).map(snapshotMessage) };
  return withServer(program, (client) =>
    flags.s3 === true ? client.listUploadedSnapshots({}) : client.listSnapshots({}),
  );
}

function printWarnings(reply: ListSnapshotsResponse): void {
  for (const { path, damage } of reply.snapshots)
    if (damage) process.stderr.write(`warning: ${path} is damaged and cannot be restored: ${damage}\n`);
  if (reply.failure !== '') process.stderr.write(`warning: the last attempt failed: ${reply.failure}\n`);
}

const fromBucket = 'the snapshot is in the S3 bucket that the --etcd-s3-* options name';

function addSchedule(program: Command, snapshot: Command): void {
  snapshot
    .command('schedule')
    .description('schedule automatic snapshots on every server')
    .option('--every <duration>', 'interval, as in 6h')
    .option('--keep <number>', 'number of snapshots that each server keeps', String(defaultKeep))
    .option(
      '--directory <path>',
      'directory on the servers, where snapshots are encrypted (default: snapshots in their data directory)',
      '',
    )
    .option('--off', 'turn scheduled snapshots off')
    .option('-y, --yes', 'do not ask before a lower --keep deletes snapshots')
    .addOption(outputOption())
    .action(
      (flags: OutputFlags & ConfirmFlags & { every?: string; keep: string; directory: string; off?: boolean }) => {
        if ((flags.every === undefined) === (flags.off !== true))
          throw new UsageError('use either --every <time> to schedule snapshots, or --off to stop them');
        if (!/^[1-9]\d*$/.test(flags.keep))
          throw new Error(`--keep ${flags.keep}: expected a whole number, at least 1`);
        const everySeconds = BigInt(flags.every === undefined ? 0 : flagSeconds('--every', flags.every));
        const wanted = { everySeconds, keep: Number(flags.keep), directory: flags.directory };
        return withServer(program, (client) => setSchedule(client, wanted, flags));
      },
    );
}

/** `balsactl snapshot save | status | decrypt | restore | schedule | list`. */
export function addSnapshot(program: Command): void {
  const snapshot = program.command('snapshot').description('back up and restore the cluster');
  snapshot
    .command('save [file]')
    .description("save the store and the cluster's keys to one file, while the cluster runs; - for standard output")
    .option(
      '--without-keys',
      'leave out the CA keys and token signing keys; the encryption key of Secrets is still included',
    )
    .option('--s3', 'have the server upload it to its S3 bucket; the name is optional')
    .addOption(outputOption())
    .action((file: string | undefined, flags: SaveFlags) => {
      if (flags.s3 === true) return withServer(program, (client) => upload(client, file ?? '', flags));
      if (file === undefined) throw new UsageError('name a file, or use --s3');
      refuseOutputFormat(file, flags);
      return withServer(program, async (client) => {
        await save(client, file, flags.withoutKeys ?? false);
        if (file === '-') return;
        // Read back: what cannot be restored is no backup.
        report(file, await snapshotStatus(file), flags);
      });
    });
  addBucketOptions(snapshot.command('status <file>'), fromBucket)
    .description('verify a snapshot and describe it; exit code 1 when it is damaged')
    .addOption(passwordFileOption())
    .addOption(outputOption())
    .action((file: string, flags: OutputFlags & OpenFlags) =>
      withOpenSnapshot(file, flags, async (path, isEncrypted) =>
        report(file, await snapshotStatus(path), flags, isEncrypted),
      ),
    );
  addBucketOptions(snapshot.command('decrypt <file> <output>'), fromBucket)
    .description(
      "write a plain copy of an encrypted snapshot, for etcd's tools or an earlier release; - for standard output",
    )
    .addOption(passwordFileOption())
    .addOption(outputOption())
    .action(decrypt);
  addRepositoryOptions(addBucketOptions(snapshot.command('restore [file]'), fromBucket))
    .description(
      "restore a snapshot on this server, which must be stopped. From a repository, the volumes are restored too; give a snapshot's ID, or nothing for the newest",
    )
    .addOption(
      new Option(
        '--volumes <whose>',
        'from a repository: whose volumes are restored on this machine (default: servers)',
      ).choices(['servers', 'all', 'none']),
    )
    .addOption(passwordFileOption())
    .addOption(preferOption('from a repository'))
    .option('--dry-run', 'from a repository: only show the snapshot and the backups')
    .option(
      '--trial',
      'test a restore: the restored cluster never writes to the repository, so the original cluster can keep running',
    )
    .option('--data-dir <directory>', "balsad's --data-dir (default: /var/lib/balsa)")
    .option('--node-name <name>', "balsad's --node-name (default: the host name)")
    .option('--node-ip <address>', "balsad's --node-ip (default: that of the default route)")
    .option('--role <roles>', "balsad's --role (default: server,agent)")
    .option('--member <name=address...>', 'every server that is restored from this file (default: this one alone)', [])
    .option(
      '--cluster-token <text>',
      'when you restore several servers: any text, the same on all of them and new for each restore',
    )
    .option('--replace', 'move the existing store, keys and settings to replaced-<time> in the data directory')
    .addOption(outputOption())
    .action(restore);
  addSchedule(program, snapshot);
  addBucketOptions(
    addRepositoryOptions(snapshot.command('list')),
    "list the server's S3 bucket, or the one that the --etcd-s3-* options name",
  )
    .description('list the scheduled snapshots on one server; choose it with --server')
    .addOption(outputOption())
    .action(async (flags: OutputFlags & BucketFlags & RepositoryFlags) => {
      if (namesRepository(flags)) return (await recovery()).listRepository(flags);
      const reply = await list(program, flags);
      if (flags.output) return void process.stdout.write(serialize(flags, reply));
      const rows = reply.snapshots.map(({ path, size, takenUnixSeconds }) => [
        path,
        formatBytes(Number(size)),
        formatAge(serverTime() / 1000 - Number(takenUnixSeconds)),
      ]);
      if (rows.length > 0) process.stdout.write(formatColumns(['file', 'size', 'age'], rows));
      if (reply.schedule !== undefined) process.stderr.write(`${scheduleText(reply.schedule)}\n`);
      else if (rows.length === 0) process.stderr.write('no snapshots: check --etcd-s3-folder\n');
      printWarnings(reply);
    });
}
