import type { Command } from 'commander';
import type { Event } from '../../daemon/apimachinery/types/core-v1.ts';
import { ListOption } from '../../daemon/config/repeated-flags.ts';
import { GetRequest_Format } from '../../proto/generated/balsa/control/v1/control.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import type { ControlClient } from '../client/services.ts';
import { eventHeadings, eventRow, inOrder } from '../objects/event-rows.ts';
import { list, noneFound, parseReference, watch, wholeRequest } from '../objects/objects.ts';
import { formatColumns } from '../output/columns.ts';
import { jsonOption } from '../output/output.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface EventsFlags {
  readonly namespace?: string;
  readonly allNamespaces?: boolean;
  readonly for?: string;
  readonly types?: string;
  readonly watch?: boolean;
  readonly output?: string;
}

/** In small letters, whatever name of the resource is given: the object itself may be gone. */
async function kindOf(client: ControlClient, resource: string): Promise<string | undefined> {
  const request = { resource, fieldSelector: 'metadata.name=-', format: GetRequest_Format.TABLE };
  const { type } = await client.get(wholeRequest(request));
  return type.split('.')[0];
}

/** `balsactl events`: what happened, oldest first. */
export function addEvents(program: Command): void {
  program
    .command('events')
    .description('list recent events, oldest first')
    .addOption(new NamespaceOption())
    .option('-A, --all-namespaces', 'events in all namespaces')
    .option('--for <kind/name>', 'only events of this object, such as pod/web-0')
    .addOption(new ListOption('--types <types>', 'only these types, comma-separated: Normal, Warning'))
    .option('-w, --watch', 'keep watching for new events')
    .addOption(jsonOption())
    .action(async (flags: EventsFlags) => {
      const about = flags.for === undefined ? undefined : parseReference(flags.for, undefined, undefined);
      const types = flags.types?.toLowerCase().split(',');
      const unknown = types?.find((type) => type !== 'normal' && type !== 'warning');
      if (unknown !== undefined) process.stderr.write(`Warning: --types ${unknown}: events are Normal or Warning\n`);
      using client = connect(program.opts<ConnectionFlags>());
      const kind = about === undefined ? undefined : await kindOf(client, about.resource);
      const wanted = (event: Event): boolean =>
        (kind === undefined || event.involvedObject.kind?.toLowerCase() === kind) &&
        (types === undefined || types.includes((event.type ?? '').toLowerCase()));
      const request = {
        resource: 'events',
        namespace: flags.namespace ?? '',
        allNamespaces: flags.allNamespaces ?? false,
        fieldSelector: about === undefined ? '' : `involvedObject.name=${about.name}`,
      };
      const spaces = (event: Event): string[] => (flags.allNamespaces === true ? [event.metadata.namespace ?? ''] : []);
      const headings = [...(flags.allNamespaces === true ? ['namespace'] : []), ...eventHeadings];

      const events = inOrder((await list<Event>(client, request)).filter(wanted));
      const rows = events.map((event) => [...spaces(event), ...eventRow(event, serverTime())]);
      if (flags.output === 'json') process.stdout.write(`${JSON.stringify(events, undefined, 2)}\n`);
      else if (rows.length === 0) process.stderr.write(noneFound(flags, 'events'));
      else process.stdout.write(formatColumns(headings, rows));
      if (flags.watch === true) {
        const shown = new Set(events.map((event) => event.metadata.resourceVersion));
        for await (const { type, object } of watch<Event>(client, request)) {
          if (type === 'DELETED' || !wanted(object) || shown.has(object.metadata.resourceVersion)) continue;
          const row = [...spaces(object), ...eventRow(object, serverTime())];
          process.stdout.write(flags.output === 'json' ? `${JSON.stringify(object)}\n` : `${row.join('   ')}\n`);
        }
      }
    });
}
