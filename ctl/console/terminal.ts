import type { ExecRequest, ExecStart } from '../../proto/generated/balsa/control/v1/control.ts';
import { requestsAfter } from '../client/requests.ts';
import type { ControlClient } from '../client/services.ts';
import type { Parameters, StreamHandler } from './http-server.ts';
import { targetIn } from './parameters.ts';

/** The shell first prints its process id, in a control sequence that the terminal ignores. */
const shell = String.raw`printf '\033]7777;%s\007' $$; export TERM=xterm-256color; command -v bash >/dev/null && exec bash; exec sh`;
// biome-ignore lint/suspicious/noControlCharactersInRegex: that sequence
const pidSequence = /^\x1b\]7777;([1-9]\d*)\x07/;

/** A browser reads a WebSocket as fast as data comes, so output pauses while this much of it has not been drawn. */
const maxUndrawnBytes = 256 * 1024;
const hangUpTimeoutMs = 10_000;

type ShellTarget = Pick<ExecStart, 'namespace' | 'pod' | 'container'>;

const isSize = (value: number): boolean => Number.isInteger(value) && value > 0 && value < 65536;

/** Does what closing a terminal window does. The runtime would leave the shell running when its connection ends. */
function hangUp(client: ControlClient, place: ShellTarget, pid: string): void {
  const value = { ...place, command: ['sh', '-c', `kill -HUP ${pid}`], stdin: false, tty: false };
  const requests = requestsAfter<ExecRequest>({ request: { $case: 'start', value } });
  Array.fromAsync(client.exec(requests, { timeoutMs: hangUpTimeoutMs })).catch(({ message }: Error) =>
    process.stderr.write(`balsactl: a shell may be left in pod ${place.pod}: ${message}\n`),
  );
}

/** Runs a shell in a container. Its output goes to the page as binary messages; the page sends `TerminalInput`. */
export const streamTerminal =
  (client: ControlClient): StreamHandler =>
  async (socket, parameters, closed) => {
    const { namespace, name: pod } = targetIn(parameters);
    const place = { namespace, pod, container: String(parameters['container'] ?? '') };
    const value = { ...place, command: ['sh', '-c', shell], stdin: true, tty: true };
    const requests = requestsAfter<ExecRequest>({ request: { $case: 'start', value } });
    const cancelled = new AbortController();
    let undrawn = 0;
    let resume = (): void => {};
    const receive = ({ input, columns, rows, drawn }: Parameters): void => {
      const [width, height] = [Number(columns), Number(rows)];
      if (isSize(width) && isSize(height)) requests.write({ request: { $case: 'size', value: { width, height } } });
      if (typeof input === 'string') requests.write({ request: { $case: 'stdin', value: Buffer.from(input) } });
      if (typeof drawn !== 'number') return;
      undrawn -= drawn;
      resume();
    };
    receive({ columns: parameters['columns'], rows: parameters['rows'] });
    socket.on('message', (data) => {
      try {
        receive(JSON.parse(String(data)));
      } catch {
        socket.close(1007, 'expected a JSON object');
      }
    });

    let firstOutput = '';
    let isOver = false;
    const hangUpIfClosed = (): void => {
      const pid = closed.aborted && !isOver ? pidSequence.exec(firstOutput)?.[1] : undefined;
      if (pid === undefined) return;
      isOver = true;
      hangUp(client, place, pid);
    };
    closed.addEventListener('abort', () => {
      hangUpIfClosed();
      resume();
      setTimeout(() => cancelled.abort(), hangUpTimeoutMs).unref();
    });

    try {
      for await (const { response } of client.exec(requests, cancelled)) {
        if (response?.$case === 'exit') {
          if (response.value.message !== '') throw new Error(response.value.message);
          return;
        }
        if (response === undefined) continue;
        if (firstOutput.length < 32) firstOutput += response.value.toString('latin1', 0, 32);
        hangUpIfClosed();
        socket.send(response.value);
        undrawn += response.value.length;
        while (undrawn > maxUndrawnBytes && !closed.aborted)
          await new Promise<void>((resolve) => {
            resume = resolve;
          });
      }
      throw new Error('the server closed the connection before the shell ended');
    } finally {
      // The shell has exited, so its process ID may be reused by another process.
      isOver = true;
    }
  };
