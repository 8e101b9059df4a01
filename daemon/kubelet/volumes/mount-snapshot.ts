import { dirname, relative } from 'node:path';
import { argv } from '../../lib/argv.ts';
import { runProgram } from '../../lib/run-program.ts';

interface SnapshotMount {
  readonly type: string;
  readonly source: string;
  readonly options: readonly string[];
}

const layersOption = 'lowerdir=';

/**
 * Mounts a snapshot of containerd. The kernel's new mount API, which util-linux uses since 2.39, takes 256 bytes for an option, or two
 * layers. The old one takes a page for all options, so the layers are named from the directory that holds them.
 */
export async function mountSnapshot({ type, source, options }: SnapshotMount, directory: string): Promise<void> {
  const given = options.find((option) => option.startsWith(layersOption));
  const layers = given?.slice(layersOption.length).split(':') ?? [];
  const cwd = dirname(dirname(layers[0] ?? '/'));
  const shortened = layersOption + layers.map((layer) => relative(cwd, layer)).join(':');
  const text = options.map((option) => (option === given ? shortened : option)).join(',');
  const env = { ...process.env, LIBMOUNT_FORCE_MOUNT2: 'always' };
  await runProgram('mount', argv`-t ${type} ${source} ${directory} -o ${text}`, { cwd, env });
}
