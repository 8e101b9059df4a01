import { tmpdir } from 'node:os';
import { Option } from 'commander';
import { readTextFile } from '../../daemon/apimachinery/text-file.ts';
import { loadConfig } from '../../daemon/config/config.ts';
import {
  decryptFile,
  type EncryptionHeader,
  encryptionHeaderOf,
  opensWith,
} from '../../daemon/snapshots/encrypted-snapshot.ts';
import { withUnnamedSnapshot } from '../../daemon/snapshots/s3/unnamed-file.ts';
import { parsePasswordFile, rememberedPasswordsIn } from '../../daemon/snapshots/snapshot-password.ts';
import { type BucketFlags, withSnapshot } from './snapshot-bucket.ts';

export interface OpenFlags extends BucketFlags {
  readonly passwordFile?: string;
  readonly dataDir?: string;
}

export const passwordFileOption = (): Option =>
  new Option('--password-file <file>', "file with the password of an encrypted snapshot (default: this server's)");

async function passwordFor(name: string, header: EncryptionHeader, flags: OpenFlags): Promise<string> {
  const { passwordFile: file, dataDir } = flags;
  const candidates =
    file === undefined
      ? rememberedPasswordsIn(loadConfig({ dataDir }, process.env).dataDir).map(({ text }) => text)
      : [parsePasswordFile(readTextFile(file), file)];
  for (const password of candidates) if (await opensWith(header, password)) return password;

  const source = header.setting === 'backup-config' ? 'backup.yaml' : 'the setting snapshot-password-file';
  const wanted = `the password that ${source} had when the snapshot was taken`;
  throw new Error(
    file === undefined
      ? `${name} is encrypted: add --password-file, with a file that holds ${wanted}`
      : `${name} does not open with the password in ${file}: it needs ${wanted}`,
  );
}

/**
 * Gives `use` the path of a plain snapshot: the file or object `name`, decrypted if need be. All of an encrypted one is
 * authenticated before `use` is called.
 */
export function withOpenSnapshot<T>(
  name: string,
  flags: OpenFlags,
  use: (path: string, isEncrypted: boolean) => Promise<T>,
): Promise<T> {
  return withSnapshot(name, flags, async (path) => {
    const header = await encryptionHeaderOf(path);
    if (header === undefined) {
      if (flags.passwordFile !== undefined)
        process.stderr.write(`warning: ${name} is not encrypted, so the password cannot show who has written it\n`);
      return use(path, false);
    }

    const password = await passwordFor(name, header, flags);
    const plain = decryptFile(path, password);
    return withUnnamedSnapshot({ directory: tmpdir(), shownAs: path }, plain, (decrypted) => use(decrypted, true));
  });
}
