// Debian 14 builds restic without Azure, and the archive has that build. Such a restic reaches Azure through rclone.
import type { Repository } from '../../../config/backup-config.ts';
import { runProgram } from '../../../lib/run-program.ts';
import type { Access } from './access.ts';
import { environmentOf } from './storage/rclone.ts';
import { azureRemote } from './storage/rclone-remotes.ts';
import { requireRclone } from './storage/rclone-versions.ts';

interface Run {
  readonly program: string;
  readonly command: string | undefined;
  readonly signal: AbortSignal | undefined;
}

/** Returns restic's environment, which names an rclone remote if this restic cannot open the Azure repository itself. */
export async function resticEnvironment(repository: Repository, access: Access, run: Run): Promise<Access['env']> {
  if (!repository.location.startsWith('azure:')) return access.env;

  const { program, command, signal } = run;
  const { stdout: options } = await runProgram(program, ['options'], { signal });
  if (options.includes('azure.connections')) return access.env;

  const rclone = await requireRclone(signal);
  const remote = azureRemote(repository, rclone);
  // `restic init` creates a missing container.
  const configured = { ...remote, options: { ...remote.options, no_check_container: command !== 'init' } };
  const env = { ...access.env, ...environmentOf(repository, configured, access) };
  for (const name of ['RESTIC_REPOSITORY', 'RESTIC_FROM_REPOSITORY']) {
    const location = env[name];
    if (location !== undefined) env[name] = `rclone:storage:${azureRemote({ ...repository, location }, rclone).path}`;
  }
  return env;
}
