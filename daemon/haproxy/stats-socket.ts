import { createConnection } from 'node:net';

const timeoutMs = 5000;

/** Sends commands of HAProxy's runtime API over its stats socket, in order; returns what it said. Rejects when nobody answers. */
export function runtimeCommand(socket: string, commands: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const connection = createConnection(socket);
    let answer = '';
    connection.setEncoding('utf8');
    connection.setTimeout(timeoutMs, () =>
      connection.destroy(new Error(`${socket}: no answer within ${timeoutMs} ms`)),
    );
    connection.on('data', (chunk: string) => {
      answer += chunk;
    });
    connection.once('error', reject);
    connection.once('end', () => resolve(answer));
    connection.write(`${commands.join(';')}\n`);
  });
}

/** The syslog severity with which HAProxy confirms a server's new address, which must be valid. Other changes succeed silently. */
const warningSeverity = '[4]: ';

/** Sends commands that change servers or maps. Returns HAProxy's complaints, which are none if it carried all commands out. */
export async function runtimeChange(socket: string, commands: readonly string[]): Promise<string[]> {
  const answer = await runtimeCommand(socket, ['set severity-output number', ...commands]);
  return answer.split('\n').filter((line) => line !== '' && !line.startsWith(warningSeverity));
}

/** Splits commands into lines that the runtime API takes: one holds 16 kB. */
export function batchesOf(commands: readonly string[]): string[][] {
  const batches: string[][] = [];
  let room = 0;
  for (const command of commands) {
    if (command.length >= room) {
      batches.push([]);
      room = 12_000;
    }
    batches.at(-1)?.push(command);
    room -= command.length + 1;
  }
  return batches;
}
