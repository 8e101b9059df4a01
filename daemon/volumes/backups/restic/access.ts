// The environment and the flags with which restic opens a repository. No flag holds a secret.
import { randomUUID } from 'node:crypto';
import { open, readFile, realpath, unlink } from 'node:fs/promises';
import { homedir } from 'node:os';
import { unescape as percentDecode } from 'node:querystring';
import { rootCertificates } from 'node:tls';
import type { Repository } from '../../../config/backup-config.ts';
import { isInstalled, programDirectories } from '../../../lib/program-path.ts';
import { proxyVariablesForChild } from '../../../transport/http/proxy-environment.ts';
import { ResticError } from './errors.ts';

export interface Access {
  readonly env: Readonly<Record<string, string>>;
  readonly flags: readonly string[];
  /** The ssh options of an SFTP repository. restic's flags include them too. */
  readonly sshOptions: readonly string[];
  /** The path of a file with `caCert`. */
  readonly caFile: string | undefined;
}

/** Returns a path at which this process's children can read `content`. */
type MemoryFile = (content: string) => Promise<string>;

const fixedSshOptions = [
  'BatchMode=yes',
  'StrictHostKeyChecking=yes',
  'UpdateHostKeys=no',
  'ConnectTimeout=20',
  'ServerAliveInterval=15',
  'ServerAliveCountMax=8',
];

/** As restic reads `sftp://user@host:port/path` and `sftp:user@host:path`. */
export function parseSftpLocation(location: string) {
  const url = /^sftp:\/\/(?:([^/:]*)(?::[^/]*)?@)?(?:\[([^\]]+)\]|([^/:]+))(?::(\d+))?\//.exec(location);
  const [start = '', name, ipv6, host = ipv6, port] = url ?? /^sftp:(?:([^:]*)@)?()([^:@/]+):/.exec(location) ?? [];
  const user = url && name ? name.replaceAll('%40', '@') : name;
  if (!host || /[\s"',\\]/.test(`${user}${host}`))
    throw new ResticError('Failed', 'an SFTP repository is sftp:user@host:/path or sftp://user@host:port//path');
  const path = location.slice(start.length);
  return { user, host, port, path: url ? percentDecode(path) : path };
}

async function sshOptionsOf({ location, sshKey, knownHosts }: Repository, file: MemoryFile): Promise<string[]> {
  if (!location.startsWith('sftp:')) return [];
  if (!isInstalled('ssh'))
    throw new ResticError('NotInstalled', 'ssh is not installed, and an SFTP repository needs it: install OpenSSH');
  const options = [...fixedSshOptions];
  // ssh refuses a key without the last newline.
  if (sshKey) options.push(`IdentityFile=${await file(`${sshKey.trim()}\n`)}`, 'IdentitiesOnly=yes');
  if (knownHosts) options.push(`UserKnownHostsFile=${await file(`${knownHosts}\n`)}`, 'GlobalKnownHostsFile=/dev/null');
  return options;
}

function sshFlags(location: string, options: readonly string[]): string[] {
  if (options.length === 0) return [];
  const { user, host, port } = parseSftpLocation(location);
  const destination = [...(user ? ['-l', user] : []), ...(port ? ['-p', port] : []), '-s', '--', host, 'sftp'];
  return ['--option', `sftp.command=${['ssh', ...options.map((option) => `-o${option}`), ...destination].join(' ')}`];
}

/** Go finds the host's bundle by itself, and reads SSL_CERT_DIR besides. `--cacert` replaces both. */
async function trustVariables(file: MemoryFile): Promise<Record<string, string>> {
  const { SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS } = process.env;
  const bundles = [SSL_CERT_FILE, NODE_EXTRA_CA_CERTS].flatMap((path) => path || []);
  // Node and Go both ignore a bundle that they cannot read.
  const texts = await Promise.all(bundles.map((path) => readFile(path, 'utf8').catch(() => '')));
  return {
    ...(SSL_CERT_DIR && { SSL_CERT_DIR }),
    ...(texts.some(Boolean) && { SSL_CERT_FILE: await file(texts.join('\n')) }),
  };
}

/** The CAs that the backup file has restic trust, for a client in this process. Undefined: the host's. */
export async function caCertOf({ caCert, env }: Repository): Promise<string | undefined> {
  if (caCert) return caCert;

  const { RESTIC_CACERT: paths, SSL_CERT_FILE: bundle } = env;
  if (paths) return (await Promise.all(paths.split(',').map((path) => readFile(path, 'utf8')))).join('\n');
  // Go ignores a bundle that it cannot read, and trusts the public CAs besides.
  const added = bundle && (await readFile(bundle, 'utf8').catch(() => ''));
  return added ? [added, ...rootCertificates].join('\n') : undefined;
}

/** Keys and certificates are files without a name, in memory, so not even a SIGKILL leaves one behind. */
export async function withAccess<T>(repository: Repository, use: (access: Access) => Promise<T>): Promise<T> {
  await using handles = new AsyncDisposableStack();
  const file: MemoryFile = async (content) => {
    const path = `/dev/shm/balsa-${randomUUID()}`;
    const handle = handles.use(await open(path, 'wx', 0o600));
    await unlink(path);
    await handle.writeFile(content);
    return `${await realpath('/proc/self')}/fd/${handle.fd}`;
  };

  const { location, password, caCert } = repository;
  const env = {
    PATH: programDirectories().join(':'),
    HOME: homedir(),
    RESTIC_PROGRESS_FPS: '2',
    ...proxyVariablesForChild(),
    ...(await trustVariables(file)),
    ...repository.env,
    RESTIC_REPOSITORY: location,
    RESTIC_PASSWORD: password,
  };
  const sshOptions = await sshOptionsOf(repository, file);
  const caFile = caCert ? await file(caCert) : undefined;
  const flags = [...(caFile ? ['--cacert', caFile] : []), ...sshFlags(location, sshOptions)];
  return await use({ env, flags, sshOptions, caFile });
}
