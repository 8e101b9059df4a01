import type { PersistentVolume } from '../../apimachinery/types/core-v1.ts';
import { argv, commaList } from '../../lib/argv.ts';
import { isInUserNamespace } from '../../lib/id-maps.ts';
import { ProgramError, runProgram } from '../../lib/run-program.ts';

/** Longer than mount.nfs tries by default, so that its own reason reaches the user. */
const timeoutMs = 300_000;
const userNamespaceAdvice =
  "This node runs in a user namespace, which cannot mount NFS, block devices or hugetlbfs: mount it on the container's host, pass the directory in, and use that as a hostPath\n";

/** Runs `mount`; a failure says all that upstream's does, because users search for those words. */
export async function mount(
  type: string,
  options: readonly string[],
  source: string,
  target: string,
  signal?: AbortSignal,
): Promise<void> {
  const typeArgs = type ? argv`-t ${type}` : [];
  const optionArgs = options.length > 0 ? argv`-o ${commaList(options)}` : [];
  const args = argv`${typeArgs} ${optionArgs} ${source} ${target}`;
  try {
    await runProgram('mount', argv`${args}`, { timeoutMs, signal });
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error;
    const { reason, stdout, stderr } = error;
    const command = `Mounting command: mount\nMounting arguments: ${args.join(' ')}`;
    const advice = isInUserNamespace() && type !== 'tmpfs' ? userNamespaceAdvice : '';
    throw new Error(`mount failed: ${reason}\n${command}\nOutput: ${stdout}${stderr}${advice}`, { cause: error });
  }
}

/** The annotation is the older form, and wins. */
export function mountOptionsOf(volume: PersistentVolume | undefined): readonly string[] {
  const annotation = volume?.metadata.annotations?.['volume.beta.kubernetes.io/mount-options'];
  return (annotation ? [annotation] : (volume?.spec.mountOptions ?? [])).flatMap((option) => option.split(','));
}
