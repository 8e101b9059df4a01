// xfsprogs makes and grows the file systems in image files, and sets project quotas on XFS and ext4.
import { argv } from '../../../lib/argv.ts';
import { isInstalled, programDirectories } from '../../../lib/program-path.ts';
import { runProgram } from '../../../lib/run-program.ts';

/** The timeout is long, because a volume may have millions of files. */
const timeoutMs = 3_600_000;

type XfsProgram = 'mkfs.xfs' | 'xfs_growfs' | 'xfs_io' | 'xfs_quota';

export interface XfsOptions {
  readonly signal?: AbortSignal | undefined;
  /** The working directory. `env` enters it, because a `cwd` on a disk that hangs would hold up this process. */
  readonly directory?: string;
}

/** Returns the program's output. `args` come from `argv`. */
export async function runXfsProgram(
  program: XfsProgram,
  args: readonly string[],
  { signal, directory = '/' }: XfsOptions,
): Promise<string> {
  if (!isInstalled(program)) throw new Error(`an enforced size needs ${program}: install xfsprogs on the node`);
  const command = argv`-C ${directory} PATH=${programDirectories().join(':')} LC_ALL=C ${program} ${args}`;
  return (await runProgram('env', argv`${command}`, { signal, timeoutMs, isTethered: true })).stdout;
}

/** A number that a command of `xfs_io` prints as `name = value`. */
export async function xfsValue(command: string, name: string, options: XfsOptions): Promise<number> {
  const output = await runXfsProgram('xfs_io', argv`-r -c ${command} .`, options);
  const line = output.split('\n').find((one) => one.startsWith(`${name} = `));
  if (line === undefined) throw new Error(`xfs_io -c ${command} has no ${name} for ${options.directory}`);
  return Number(line.slice(name.length + 3));
}

/** Formats a size for messages. */
export const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)}Mi`;
