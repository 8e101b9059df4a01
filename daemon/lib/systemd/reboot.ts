import { runProgram } from '../run-program.ts';

/** Whether the shutdown that has begun is a reboot, and not a power-off. */
export async function isHostRebooting(): Promise<boolean> {
  const { stdout } = await runProgram('systemctl', ['list-jobs', '--no-legend', '--plain'], { timeoutMs: 10_000 });
  return /\s(reboot|soft-reboot|kexec)\.target\s+start\s/.test(stdout);
}
