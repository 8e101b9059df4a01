// The repository as the user names it: by a backup file, or by restic's own variables.
import { parse, stringify } from 'yaml';
import { normalizeText, readTextFile } from '../../daemon/apimachinery/text-file.ts';
import { parseBackupConfig, type Repository } from '../../daemon/config/backup-config.ts';
import { runProgram } from '../../daemon/lib/run-program.ts';
import type { SettingsRecord } from '../../daemon/settings/settings-record.ts';
import { UsageError } from '../command-line/usage-error.ts';

export interface RepositoryFlags {
  readonly backupConfig?: string;
  /** `true`: the location is in the environment. */
  readonly repository?: string | true;
}

export interface GivenRepository {
  readonly repository: Repository;
  /** In the format of `--backup-config`. */
  readonly text: string;
}

/** The variables that restic's backends read. */
const backendVariable = /^(AWS|B2|AZURE|GOOGLE|OS|ST|RCLONE|RESTIC_(REST|AWS|TLS|HTTP))_/;
/** These keys of the file say what the cluster does. The others open the repository. */
const policyKeys = ['schedule', 'keep'];

const toText = (fields: object): string => stringify(fields, { lineWidth: 0, aliasDuplicateObjects: false });

async function passwordIn(env: NodeJS.ProcessEnv): Promise<string> {
  const { RESTIC_PASSWORD, RESTIC_PASSWORD_FILE, RESTIC_PASSWORD_COMMAND } = env;
  if (RESTIC_PASSWORD_COMMAND) return (await runProgram('sh', ['-c', RESTIC_PASSWORD_COMMAND])).stdout.trim();
  if (RESTIC_PASSWORD_FILE) return readTextFile(RESTIC_PASSWORD_FILE).trim();
  if (RESTIC_PASSWORD) return RESTIC_PASSWORD;
  throw new UsageError("give the repository's password in RESTIC_PASSWORD or RESTIC_PASSWORD_FILE");
}

async function textOfVariables(flags: RepositoryFlags, env: NodeJS.ProcessEnv): Promise<string> {
  const { RESTIC_REPOSITORY, RESTIC_REPOSITORY_FILE, RESTIC_CACERT } = env;
  const inEnvironment = () =>
    RESTIC_REPOSITORY || (RESTIC_REPOSITORY_FILE && readTextFile(RESTIC_REPOSITORY_FILE).trim());
  const repository = typeof flags.repository === 'string' ? flags.repository : inEnvironment();
  if (!repository)
    throw new UsageError('name a snapshot file, or a repository with --backup-config <file> or RESTIC_REPOSITORY');
  // A directory or an SFTP server needs none, and the cluster must not store keys that are in the shell by chance.
  const isLocal = /^(\/|local:|sftp:)/.test(repository);
  const variables = isLocal ? [] : Object.entries(env).filter(([name]) => backendVariable.test(name));
  return toText({
    repository,
    password: await passwordIn(env),
    ...(variables.length > 0 && { env: Object.fromEntries(variables) }),
    ...(RESTIC_CACERT && !isLocal && { caCert: readTextFile(RESTIC_CACERT) }),
  });
}

export async function givenRepository(flags: RepositoryFlags, env: NodeJS.ProcessEnv): Promise<GivenRepository> {
  const file = flags.backupConfig;
  const text = file === undefined ? await textOfVariables(flags, env) : readTextFile(file);
  return { text, repository: parseBackupConfig(text, file ?? "restic's variables").repository };
}

function fieldsOf(text: string | undefined): Record<string, unknown> {
  const fields = parse(normalizeText(text ?? ''), { schema: 'failsafe', logLevel: 'silent' }) ?? {};
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== '' && value !== null));
}

/**
 * The settings with the repository as it was given. The cluster keeps its schedule, and other keys while the location is the same.
 * The cluster of a trial only reads the repository.
 */
export function withRepository(
  record: SettingsRecord,
  { text }: GivenRepository,
  setBy: string,
  isTrial = false,
): SettingsRecord {
  const setting = record.settings['backupConfig'];
  const [stored, given] = [fieldsOf(setting?.text), fieldsOf(text)];
  const isSamePlace = stored['repository'] === given['repository'];
  const kept = Object.entries(stored).filter(([key]) => isSamePlace || policyKeys.includes(key));
  const merged = toText({ ...Object.fromEntries(kept), ...given, ...(isTrial && { readOnly: true }) });
  const backupConfig = { value: setting?.value ?? '/backup.yaml', text: merged, origin: 'command', setBy } as const;
  return {
    ...record,
    settings: { ...record.settings, backupConfig },
    unsettled: record.unsettled.filter((name) => name !== 'backupConfig'),
  };
}
