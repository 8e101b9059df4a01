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
 * Mounts a containerd snapshot. The kernel's new mount API, which util-linux uses since 2.39, limits an option to 256
 * bytes, enough for only two layers in `lowerdir`. So the old API is forced. It limits all options together to one
 * page, so the layers' paths are shortened by making them relative.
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
