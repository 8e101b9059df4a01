import { formatMicroTime } from '../../apimachinery/time.ts';
import { expectedSeconds, type PriorityLevel } from './priority-level.ts';

type Row = readonly (string | number | boolean)[];

/** Columns with a comma after each, as `/debug/api_priority_and_fairness` of kube-apiserver prints them. */
function columns(rows: readonly Row[]): string {
  const cells = rows.map((row) => row.map((cell, index) => `${cell}${index < row.length - 1 ? ',' : ''}`));
  const widths = cells[0]!.map((_, column) => Math.max(...cells.map((row) => row[column]!.length)));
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

type Dump = (levels: readonly PriorityLevel[], details: boolean) => string;

/** By the last element of the path. `details`: what each request is about, too. */
export const dumps: Readonly<Record<string, Dump>> = {
  dump_priority_levels: (levels) =>
    columns([
      levelHead,
      ...levels.map(({ name, queues, waiting, executing, counts }) => [
        name,
        [...queues.values()].filter((queue) => queue.waiting.length > 0 || queue.executing > 0).length,
        waiting + executing === 0,
        false,
        waiting,
        executing,
        counts.dispatched,
        counts.rejected,
        counts.timedOut,
        counts.cancelled,
      ]),
    ]),
  dump_queues: (levels) =>
    columns([
      queueHead,
      ...levels.flatMap(({ name, queues }) =>
        [...queues].map(([index, queue]) => [
          name,
          index,
          queue.waiting.length,
          queue.executing,
          queue.executingSeats,
          work(queue.nextStart),
          queue.waitingSeats,
          queue.waitingSeats,
          work(queue.waitingSeats * expectedSeconds),
        ]),
      ),
    ]),
  dump_requests: (levels, details) =>
    columns([
      [...requestHead, ...(details ? detailHead : [])],
      ...levels.flatMap(({ name, queues }) =>
        [...queues].flatMap(([index, queue]) =>
          queue.waiting.map((request, position) => [
            name,
            request.flow.schemaName,
            index,
            position,
            request.distinguisher,
            formatMicroTime(new Date(request.arrived)),
            request.seats,
            ...[0, '0s', '0001-01-01T00:00:00Z'],
            ...(details ? request.describe() : []),
          ]),
        ),
      ),
    ]),
};
