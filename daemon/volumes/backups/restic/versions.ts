import { statSync } from 'node:fs';
import { join } from 'node:path';
import { isOlder } from '../../../lib/is-older.ts';
import { programDirectories } from '../../../lib/program-path.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { ResticError } from './errors.ts';

/** The first release that can do each. Debian 12 has 0.14, and Ubuntu 24.04 has 0.16. */
const since = {
  /** Opens a compressed repository, which every later release makes. */
  anything: '0.14.0',
  /** `restore --sparse`. */
  sparseRestore: '0.15.0',
  /** `restore --json` reports progress. */
  restoreProgress: '0.16.0',
  /** `backup --json` gives the text of an error. */
  errorTexts: '0.17.1',
} as const;

export interface Restic {
  readonly program: string;
  readonly version: string;
  can(feature: keyof typeof since): boolean;
}

const remedy = `install restic ${since.anything} or newer, or use Balsa's archive`;

let last: { readonly file: string; readonly restic: Restic } | undefined;

/** The restic on the PATH. Asks for its version again when the file has changed. */
export async function findRestic(signal?: AbortSignal): Promise<Restic> {
  for (const directory of programDirectories()) {
    const program = join(directory, 'restic');
    const stats = statSync(program, { throwIfNoEntry: false });
    if (!stats?.isFile()) continue;
    const file = `${program} ${stats.ino} ${stats.ctimeMs}`;
    if (last?.file === file) return last.restic;
    const { stdout } = await runProgram(program, ['version'], { signal });
    const [, version] = /^restic (\d+\.\d+\.\d+)/.exec(stdout) ?? [];
    if (version === undefined || isOlder(version, since.anything))
      throw new ResticError(
        'NotInstalled',
        `${program} has ${version ? `version ${version}` : 'no version'}: ${remedy}`,
      );
    last = { file, restic: { program, version, can: (feature) => !isOlder(version, since[feature]) } };
    return last.restic;
  }
  throw new ResticError('NotInstalled', `restic is not installed: ${remedy}`);
}
