import { displayLocation, type Repository } from '../../../config/backup-config.ts';

export type ResticReason =
  /** restic is missing or too old. */
  | 'NotInstalled'
  | 'NoRepository'
  | 'WrongPassword'
  | 'Locked'
  | 'Unreachable'
  /** A backup has left files out, or `forget` has not removed all snapshots. */
  | 'Incomplete'
  | 'Failed';

/** The message names the cause and holds no secret. */
export class ResticError extends Error {
  readonly reason: ResticReason;

  constructor(reason: ResticReason, message: string) {
    super(message);
    this.reason = reason;
  }
}

export const isResticError = (error: unknown, reason: ResticReason): error is ResticError =>
  error instanceof ResticError && error.reason === reason;

/** Before 0.17.1 restic exits with 1 for most of these, so only the text of those releases tells them apart. */
const failures: readonly { reason: ResticReason; exitCode: number; oldText?: RegExp }[] = [
  { reason: 'Incomplete', exitCode: 3 },
  {
    reason: 'NoRepository',
    exitCode: 10,
    oldText: /unable to open config file: .*(no such file or directory|does not exist)/,
  },
  { reason: 'Locked', exitCode: 11, oldText: /repository is already locked/ },
  { reason: 'WrongPassword', exitCode: 12, oldText: /wrong password or no key found/ },
];

/** restic's texts for failures without an exit code. */
const texts = {
  retry: / returned error, retrying after /,
  retried: / operation successful after /,
  missingBucket: /The specified bucket does not exist\.?$/,
  lockNotSaved: /Save\(<lock\/|unable to create lock/,
  unreadableSnapshot: /^(?:Ignoring "|could not load snapshot )([0-9a-f]{8})/,
  missingFile: /no such file or directory|does not exist/,
  noSftpSession: /unable to start the sftp session/,
};

const secretName = /KEY|SECRET|PASSWORD|TOKEN|SAS/;
/** Replacing a shorter text would garble the message, and so reveal the text. */
const minSecretLength = 4;
const maxCauseLength = 600;

/** Go quotes the parts of a URL that it cannot parse, so each part of the password counts. */
function passwordPartsOf(url: string): string[] {
  const [, password = ''] = /\/\/[^/:]*:(.*)@/s.exec(url) ?? [];
  return [password, ...password.split(/[/?#@%]/)];
}

function redact(text: string, { location, password, env }: Repository): string {
  const values = Object.entries(env).flatMap(([name, value]) => (secretName.test(name) ? [value] : []));
  return [password, ...values, ...passwordPartsOf(location)]
    .filter((secret) => secret.length >= minSecretLength)
    .sort((a, b) => b.length - a.length)
    .reduce((rest, secret) => rest.replaceAll(secret, '***'), text)
    .replace(/(\/\/[^/:\s]*):\S*@/g, '$1:***@');
}

/** A line of restic's `--json` output; undefined for any other line. */
export function parseMessage<T>(line: string): (Partial<T> & { message_type?: string }) | undefined {
  try {
    return line.startsWith('{') ? JSON.parse(line) : undefined;
  } catch {
    return undefined;
  }
}

function textOf(line: string): string {
  const json = parseMessage<{ message: string; item: string; error: { message?: string } }>(line);
  return json === undefined ? line : (json.message ?? `${json.item}: ${json.error?.message ?? 'error'}`);
}

/** Go's stack traces, and advice for a terminal. */
const noise = /^(\t|github\.com\/|main\.|runtime\.|golang\.org\/|Is there a repository|the `unlock` command)/;

/** The end of restic's standard error, as one line without secrets. */
export function causeOf(stderr: readonly string[], repository: Repository): string {
  const lines = stderr.flatMap((line) => textOf(line).split('\n')).filter((line) => !noise.test(line));
  const causes = lines.map((line) =>
    redact(line, repository).replace(/^Fatal: | returned error, retrying after [^:]*/, ''),
  );
  const text = [...new Set(causes.map((cause) => cause.trim()))]
    .filter((cause) => cause !== '')
    .slice(-3)
    .join('; ');
  return text.replace(/\p{Cc}/gu, ' ').slice(-maxCauseLength);
}

/** restic retries that for 15 minutes. */
export function missingBucketIn(stderrLine: string, repository: Repository): ResticError | undefined {
  if (!texts.retry.test(stderrLine) || !texts.missingBucket.test(stderrLine)) return undefined;
  return new ResticError('NoRepository', `the bucket of ${displayLocation(repository)} does not exist`);
}

/** restic retries that for 15 minutes too. */
export const isLockNotSaved = (stderrLine: string): boolean => texts.lockNotSaved.test(stderrLine);

/** Returns the short ID of a snapshot that restic skips, with exit status 0, because it cannot read the snapshot's record. */
export const unreadableSnapshotIn = (stderrLine: string): string | undefined =>
  texts.unreadableSnapshot.exec(stderrLine)?.[1];

/** A listing is complete although a request was retried, or a prune has removed a snapshot meanwhile. */
export const isHarmlessToListing = (stderrLine: string): boolean =>
  texts.retry.test(stderrLine) || texts.retried.test(stderrLine) || texts.missingFile.test(stderrLine);

export const isDirectory = ({ location }: Repository): boolean => /^(\/|local:)/.test(location);

export interface Exit {
  /** Null after a signal. */
  readonly exitCode: number | null;
  readonly signal: string | null;
  /** The last lines. */
  readonly stderr: readonly string[];
}

export function errorOf(command: string, { exitCode, signal, stderr }: Exit, repository: Repository): ResticError {
  const cause = causeOf(stderr, repository) || (signal === null ? `exit status ${exitCode}` : `killed by ${signal}`);
  const { reason = 'Failed' } =
    failures.find((row) => row.exitCode === exitCode || (exitCode === 1 && row.oldText?.test(stderr.join('\n')))) ?? {};
  const where = displayLocation(repository);
  const mount = ': mount the same directory on every server, or use S3, SFTP or a REST server';
  const messages: Partial<Record<ResticReason, string>> = {
    NoRepository: `there is no restic repository at ${where}${isDirectory(repository) ? mount : ''}`,
    WrongPassword: `the password does not open the restic repository at ${where}`,
  };
  // restic may lose what ssh has said.
  const remedy = texts.noSftpSession.test(cause) ? '; check the host, sshKey and knownHosts' : '';
  return new ResticError(reason, messages[reason] ?? `restic ${command}: ${cause}${remedy}`);
}
