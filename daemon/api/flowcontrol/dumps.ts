import { formatMicroTime } from '../../apimachinery/time.ts';
import { type Asking, distinguisherOf } from './flow.ts';
import { expectedSeconds, type PriorityLevel, type Serving, type Waiting } from './priority-level.ts';

type Row = readonly (string | number | boolean)[];

/** Columns with a comma after each, as `/debug/api_priority_and_fairness` of kube-apiserver prints them. */
function columns(rows: readonly Row[]): string {
  const cells = rows.map((row) => row.map((cell, index) => `${cell}${index < row.length - 1 ? ',' : ''}`));
  const widths = cells[0]!.map((_, column) => cells.reduce((widest, row) => Math.max(widest, row[column]!.length), 0));
  return cells
    .map(
      (row) =>
        `${row
          .map((cell, column) => cell.padEnd(widths[column]! + 1))
          .join('')
          .trimEnd()}\n`,
    )
    .join('');
}

const levelHead = [
  'PriorityLevelName',
  'ActiveQueues',
  'IsIdle',
  'IsQuiescing',
  'WaitingRequests',
  'ExecutingRequests',
  'DispatchedRequests',
  'RejectedRequests',
  'TimedoutRequests',
  'CancelledRequests',
];
const queueHead = [
  'PriorityLevelName',
  'Index',
  'PendingRequests',
  'ExecutingRequests',
  'SeatsInUse',
  'NextDispatchR',
  'InitialSeatsSum',
  'MaxSeatsSum',
  'TotalWorkSum',
];
const requestHead = [
  'PriorityLevelName',
  'FlowSchemaName',
  'QueueIndex',
  'RequestIndexInQueue',
  'FlowDistingsher',
  'ArriveTime',
  'InitialSeats',
  'FinalSeats',
  'AdditionalLatency',
  'StartTime',
];
const detailHead = ['UserName', 'Verb', 'APIPath', 'Namespace', 'Name', 'APIVersion', 'Resource', 'SubResource'];

const work = (seatSeconds: number) => `${seatSeconds.toFixed(8)}ss`;

/** A request that did not wait was dealt no queue, as that takes a digest. It is shown where it would have been. */
const queueOf = ({ queue, flow, asking }: Serving): number =>
  queue?.index ?? flow.level.firstQueueOf(flow, distinguisherOf(flow, asking));

/** A level may have millions of queues: beyond so many, only those that were used are shown. */
const mostIdleQueues = 1024;

function queueRows({ name, queues, queueCount, serving }: PriorityLevel): Row[] {
  const served = serving.map((request) => [queueOf(request), request.seats] as const);
  const first = Array.from({ length: Math.min(queueCount, mostIdleQueues) }, (_, index) => index);
  const used = [...queues.keys(), ...served.map(([index]) => index).filter((index) => index >= 0)];
  return [...new Set([...first, ...used])]
    .sort((a, b) => a - b)
    .map((index) => {
      const { waiting = [], waitingSeats = 0, nextStart = 0 } = queues.get(index) ?? {};
      const own = served.filter(([queue]) => queue === index);
      const seats = own.reduce((sum, [, each]) => sum + each, 0);
      const toDo = [waitingSeats, waitingSeats, work(waitingSeats * expectedSeconds)];
      return [name, index, waiting.length, own.length, seats, work(nextStart), ...toDo];
    });
}

function activeQueues({ queues, serving }: PriorityLevel): number {
  const waitedIn = [...queues.values()].filter(({ waiting }) => waiting.length > 0).map(({ index }) => index);
  return new Set([...waitedIn, ...serving.map(queueOf).filter((index) => index >= 0)]).size;
}

const timeOf = (moment: number): string => formatMicroTime(new Date(Date.now() - (performance.now() - moment)));

function detailsOf({ identity, info: { verb, path, resource } }: Asking): Row {
  const { namespace = '', name = '', version = '', resource: kind = '', subresource = '' } = resource ?? {};
  return [identity.name, verb, path, namespace, name, version, kind, subresource];
}

function requestRow(request: Waiting | Serving, queue: number, position: number, details: boolean): Row {
  const { flow, asking, arrived, seats } = request;
  const started = 'started' in request ? timeOf(request.started) : '0001-01-01T00:00:00Z';
  const place = [flow.level.name, flow.schemaName, queue, position, distinguisherOf(flow, asking)];
  return [...place, timeOf(arrived), seats, 0, '0s', started, ...(details ? detailsOf(asking) : [])];
}

type Dump = (levels: readonly PriorityLevel[], details: boolean) => string;

/** By the last element of the path. `details`: what each request is about, too. */
export const dumps: Readonly<Record<string, Dump>> = {
  dump_priority_levels: (levels) =>
    columns([
      levelHead,
      ...levels.map((level) => {
        const { name, waiting, executing, counts } = level;
        const ended = [counts.dispatched, counts.rejected, counts.timedOut, counts.cancelled];
        return [name, activeQueues(level), waiting + executing === 0, false, waiting, executing, ...ended];
      }),
    ]),
  dump_queues: (levels) => columns([queueHead, ...levels.flatMap(queueRows)]),
  dump_requests: (levels, details) =>
    columns([
      [...requestHead, ...(details ? detailHead : [])],
      ...levels.flatMap(({ queues, serving }) => [
        ...[...queues.values()].flatMap(({ index, waiting }) =>
          waiting.map((request, position) => requestRow(request, index, position, details)),
        ),
        ...serving.map((request) => requestRow(request, queueOf(request), -1, details)),
      ]),
    ]),
};
