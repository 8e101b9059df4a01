import type { Command } from 'commander';
import { withServer } from '../client/connection.ts';
import { linesOf } from '../client/raw.ts';
import { serverTime } from '../client/server-clock.ts';
import { type ConfirmFlags, confirmLosses, permanent } from '../losses/report.ts';
import { type Colour, coloured, paint } from '../output/colours.ts';
import { formatAge, formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, serialize, tell } from '../output/output.ts';

const levelColours: Readonly<Record<string, Colour>> = { warn: 'yellow', error: 'red', fatal: 'red', debug: 'blue' };

function parseLogLine(line: string): Record<string, unknown> | undefined {
  try {
    return JSON.parse(line) as Record<string, unknown>;
  } catch {
    return undefined; // The programs that balsad runs may log plain text.
  }
}

/** A line of balsad's log for people: time, level, component, message and what else it says. */
function formatLogLine(line: string, withColour: boolean): string {
  const entry = parseLogLine(line);
  if (entry === undefined) return line;
  const { level, time, component = 'balsad', msg, err, ...others } = entry;
  const name = String(level).toUpperCase().padEnd(5);
  const colour = levelColours[String(level)];
  const facts = Object.entries(others).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  const failure = (err as { message?: string } | undefined)?.message;
  return [
    String(time),
    withColour && colour !== undefined ? paint(colour, name) : name,
    `${String(component)}:`,
    String(msg),
    ...(failure === undefined ? [] : [`(${failure})`]),
    ...facts,
  ].join(' ');
}

/** Adds the commands that act on the connected server: `balsactl cert list`, `compact`, `daemon logs`. */
export function addServer(program: Command): void {
  program
    .command('cert')
    .description("inspect the server's certificates")
    .command('list')
    .description("list the server's certificates, beginning with the one that expires first")
    .addOption(outputOption())
    .action((flags: { output?: string }) => {
      return withServer(program, async (client) => {
        const reply = await client.listCertificates({});
        if (flags.output) return void process.stdout.write(serialize(flags, reply.certificates));
        const left = (seconds: bigint): string => {
          const rest = Number(seconds) - serverTime() / 1000;
          return rest <= 0 ? '<expired>' : formatAge(rest);
        };
        const rows = reply.certificates.map(({ name, subject, issuer, expiresUnixSeconds, isAuthority }) => [
          name,
          isAuthority ? 'authority' : 'certificate',
          subject,
          issuer,
          left(expiresUnixSeconds),
        ]);
        process.stdout.write(formatColumns(['name', 'kind', 'subject', 'issuer', 'ends in'], rows));
      });
    });
  program
    .command('compact')
    .description('discard the old versions of all objects; balsactl history and undo then no longer have them')
    .option('--revision <number>', 'revision to compact up to (default: the latest)', '0')
    .option('-y, --yes', 'do not ask')
    .addOption(outputOption())
    .action(async (flags: OutputFlags & ConfirmFlags & { revision: string }) => {
      if (!/^\d+$/.test(flags.revision)) throw new Error(`--revision ${flags.revision}: expected a whole number`);
      const until = flags.revision === '0' ? 'earlier states' : `states from before revision ${flags.revision}`;
      await confirmLosses(
        [permanent(`history and undo lose the ${until} of every object, and deleted objects`)],
        flags,
      );
      return withServer(program, async (client) => {
        const request = { revision: BigInt(flags.revision) };
        const { revision } = await client.compact(request);
        tell(flags, `compacted revision ${revision}`, { revision });
      });
    });
  program
    .command('daemon')
    .description('inspect the balsad process')
    .command('logs')
    .description(
      'print the log of the server, or of a node; it keeps the last 2000 lines, older ones are in its journal',
    )
    .option('--node <name>', 'the log of this node, which may be an agent')
    .option('-f, --follow', 'stream new lines')
    .option('--tail <lines>', 'number of recent lines to show', '200')
    .addOption(outputOption())
    .action((flags: { follow?: boolean; tail: string; node?: string; output?: string }) => {
      if (!/^\d+$/.test(flags.tail)) throw new Error(`--tail ${flags.tail}: expected a whole number`);
      return withServer(program, async (client) => {
        const request = { follow: flags.follow ?? false, tailLines: Number(flags.tail) };
        const withColour = coloured(process.stdout);
        async function* bytes(): AsyncGenerator<Buffer> {
          if (flags.node === undefined) for await (const { lines } of client.daemonLogs(request)) yield lines;
          else {
            const query = `follow=${request.follow}&tailLines=${request.tailLines}`;
            const path = `/api/v1/nodes/${encodeURIComponent(flags.node)}/proxy/daemon-logs?${query}`;
            for await (const { chunk } of client.raw({ path })) yield chunk;
          }
        }
        for await (const line of linesOf(bytes()))
          if (flags.output === 'yaml') tell(flags, line, parseLogLine(line) ?? { msg: line });
          else process.stdout.write(`${flags.output ? line : formatLogLine(line, withColour)}\n`);
      });
    });
}
