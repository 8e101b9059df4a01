import { spawnSync } from 'node:child_process';

/** At each stop and start, systemd names every process that outlives balsad. `deploy/archive/upgrade` skips these lines too. */
const aboutSurvivors = /remains running after unit stopped|Found left-over process|indicates unclean termination/;

/** Returns the last ten lines that the journal has of `unit` since the time `since`. */
export function lastLogLines(unit: string, since: string, env = process.env): string {
  // Without --reverse, some releases of systemd print the first lines after --since.
  const args = ['--unit', unit, '--since', since, '--reverse', '--lines', '2000', '--output', 'cat', '--no-pager'];
  const { stdout, error } = spawnSync('journalctl', args, { env, encoding: 'utf8', stdio: ['ignore', 'pipe', 2] });
  if (!stdout) return error === undefined ? '' : `cannot read the journal: ${error.message}\n`;

  const newestFirst = stdout.trimEnd().split('\n');
  const lines = newestFirst.filter((line) => !aboutSurvivors.test(line)).slice(0, 10);
  return `${lines.reverse().join('\n')}\n`;
}
