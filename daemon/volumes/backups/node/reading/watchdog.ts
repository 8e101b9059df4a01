// A separate shell undoes each freeze, so that pods resume even if balsad dies or hangs.
import { once } from 'node:events';
import { spawnChild } from '../../../../lib/supervisor/spawn-child.ts';

export interface Watchdog {
  /** Resolves with whether the script has printed its first line. */
  readonly ready: Promise<boolean>;
  /** Resolves with the script's lines, when it has ended. */
  readonly ended: Promise<string[]>;
  /** Closes the script's input, as the end of balsad does. */
  closeInput(): void;
  terminate(): void;
}

export function startWatchdog(script: string, args: readonly string[]): Watchdog {
  const command = { program: '/bin/sh', args: ['-c', script, 'balsa-watchdog', ...args] };
  const child = spawnChild(command, ['pipe', 'pipe', 'ignore']);
  let output = '';
  const ended = once(child, 'close').then(
    () => output.split('\n'),
    () => [],
  );
  const printed = new Promise<boolean>((resolve) =>
    child.stdout?.on('data', (chunk: Buffer) => {
      output += chunk;
      resolve(true);
    }),
  );
  return {
    ready: Promise.race([printed, ended.then(() => false)]),
    ended,
    closeInput: () => child.stdin?.destroy(),
    terminate: () => void child.kill('SIGTERM'),
  };
}
