// containerd reads some things only when it starts. A record of those tells the next balsad whether to restart it.
import { createHash } from 'node:crypto';
import { existsSync, globSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { programDirectories } from '../../../lib/program-path.ts';
import { type Command, environmentFor } from '../../../lib/supervisor/spawn-child.ts';

/** Where Go looks for the host's CAs, besides `SSL_CERT_FILE` and `SSL_CERT_DIR`. */
const systemCas = ['/etc/ssl/certs/*', '/etc/ssl/*.pem', '/etc/pki/tls/certs/*', '/etc/pki/ca-trust/extracted/pem/*'];

function versionOf(path: string): unknown[] {
  try {
    const status = statSync(path);
    return status.isFile() ? [path, status.ino, status.size, status.mtimeMs] : [];
  } catch {
    return []; // containerd cannot read it either.
  }
}

/** Returns a digest of all that a containerd would start with now: its program, configuration, environment and CAs. */
export function startDigest(command: Command, configFile: string): string {
  const environment = environmentFor(command);
  const { SSL_CERT_FILE = [], SSL_CERT_DIR } = environment;
  const config = readFileSync(configFile, 'utf8');
  const files = [
    ...programDirectories().map((directory) => resolve(directory, command.program)),
    // Such as a runtime's `base_runtime_spec`
    ...(config.match(/(?<=["'])\/[^"'\n]+/g) ?? []),
    ...globSync([...systemCas, ...(SSL_CERT_DIR?.split(':') ?? []).filter(Boolean).map((path) => `${path}/*`)]).sort(),
  ].concat(SSL_CERT_FILE);
  const inherited = [
    Object.entries(environment).sort(),
    readFileSync('/proc/self/limits', 'utf8'),
    ['mnt', 'net'].map((namespace) => readlinkSync(`/proc/self/ns/${namespace}`)),
  ];

  return createHash('sha256')
    .update(JSON.stringify([config, inherited, files.flatMap(versionOf)]))
    .digest('hex');
}

/** The text of the record. It names the process, because another release may have started a containerd since. */
export const startRecord = (pid: number | undefined, digest: string): string => `${pid} ${digest}\n`;

export const hasStartedWith = (recordFile: string, pid: number, digest: string): boolean =>
  existsSync(recordFile) && readFileSync(recordFile, 'utf8') === startRecord(pid, digest);
