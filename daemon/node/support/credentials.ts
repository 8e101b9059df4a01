// The credentials that a node holds, so that a support bundle can hide them wherever they are quoted.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { NamedText } from '../../../proto/generated/balsa/control/v1/support.ts';
import type { Secret } from '../../apimachinery/types/core-v1.ts';
import { formatValue, rowsWithTraits } from '../../config/cluster-settings.ts';
import type { Config } from '../../config/options.ts';
import { CheckpointFiles, hasCheckpoint } from '../../data-directory/checkpoint-files.ts';
import { proxyVariables } from '../../transport/http/proxy-environment.ts';

const maxFileBytes = 1 << 20;
const maxPodSecretBytes = 8 << 20;

/** The text of a file, or of those in a directory. Missing and special files are skipped: reading a pipe would block. */
function textsAt(path: string, depth = 1): string[] {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory() && depth > 0) return readdirSync(path).flatMap((name) => textsAt(join(path, name), 0));
  if (!stats?.isFile()) return [];
  if (stats.size > maxFileBytes) throw new Error(`${path} is larger than ${maxFileBytes} bytes`);
  return [readFileSync(path, 'utf8')];
}

const withoutPem = (text: string): string => text.replace(/-----BEGIN [^-]*-----[^-]*-----END [^-]*-----/g, '');

const passwordsInUrls = (text: string): string[] =>
  text.split(/,(?=\w+:\/\/)/).flatMap((url) => /^(?:\w+:\/\/)?[^:/]*:(?!\/\/)(.+)@/.exec(url)?.[1] ?? []);

/** Each source of credentials, by a name for messages. A source throws if it cannot be read. */
export function credentialSources(config: Config, env: NodeJS.ProcessEnv): Map<string, () => string[]> {
  const sources = new Map<string, () => string[]>();
  for (const row of rowsWithTraits) {
    const value = formatValue(row, config[row.name]);
    if (value === '') continue;
    if (!row.secret) sources.set(row.name, () => passwordsInUrls(value));
    else
      sources.set(row.name, () =>
        row.kind === 'path' ? textsAt(value).map(withoutPem) : [value, ...passwordsInUrls(value.split('?')[0]!)],
      );
  }
  // A stopped node's options do not name the copies of the cluster's stored files.
  sources.set('settings-files', () => textsAt(join(config.dataDir, 'settings-files')).map(withoutPem));
  sources.set('k3s', () => Object.values(config.k3s?.secrets ?? {}));
  sources.set('proxy', () => Object.values(proxyVariables(env)).flatMap(passwordsInUrls));
  return sources;
}

/** The values of the Secrets that this node's pods use, from its checkpoint. */
export async function podSecrets(dataDir: string): Promise<NamedText[]> {
  if (!hasCheckpoint(dataDir)) return [];
  const checkpoint = new CheckpointFiles(dataDir);
  const values: NamedText[] = [];
  for (const [key, { file }] of Object.entries((await checkpoint.readIndex()).objects)) {
    if (file === undefined || !key.startsWith('secrets ')) continue;
    for (const [name, value] of Object.entries((await checkpoint.read<Secret>(file)).data ?? {}))
      values.push({ name, text: withoutPem(Buffer.from(value, 'base64').toString()) });
  }
  // The short values are those that messages quote.
  let bytes = 0;
  return values
    .sort((a, b) => a.text.length - b.text.length)
    .filter(({ text }) => {
      bytes += Buffer.byteLength(text);
      return bytes <= maxPodSecretBytes;
    });
}
