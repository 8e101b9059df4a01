import { errorMessage } from '../../daemon/lib/errors.ts';
import { runProgram } from '../../daemon/lib/run-program.ts';

/** At each stop and start, systemd names every process that outlives balsad. `deploy/archive/upgrade` skips these lines too. */
const aboutSurvivors = /remains running after unit stopped|Found left-over process|indicates unclean termination/;

/** Returns the last ten lines that the journal has of `unit` since the time `since`, or why it cannot be read. */
export async function lastLogLines(unit: string, since: string, env = process.env): Promise<string> {
  // Without --reverse, some releases of systemd print the first lines after --since.
  const args = ['--unit', unit, '--since', since, '--reverse', '--lines', '2000', '--output', 'cat', '--no-pager'];
  try {
    const newestFirst = (await runProgram('journalctl', args, { env })).stdout.trimEnd().split('\n');
    const lines = newestFirst.filter((line) => !aboutSurvivors.test(line)).slice(0, 10);
    return `${lines.reverse().join('\n')}\n`;
  } catch (error) {
    return `cannot read the journal: ${errorMessage(error)}\n`;
  }
}
