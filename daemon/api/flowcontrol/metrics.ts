import { Counter, Gauge } from 'prom-client';
import type { Buckets } from '../../metrics/buckets.ts';
import { metrics } from '../../metrics/metrics.ts';
import { publishHistogram } from '../../metrics/read-histogram.ts';
import type { FlowCounts } from './flow.ts';
import type { PriorityLevel } from './priority-level.ts';

interface Source {
  readonly levels: readonly PriorityLevel[];
  readonly counts: Iterable<FlowCounts>;
}

/** What runs in this process: the metrics are read from it when someone asks, and cost requests nothing. */
export const flowControlMetrics = new Set<Source>();

const prefix = 'apiserver_flowcontrol_';

const byFlow: readonly [name: string, help: string, value: (counts: FlowCounts) => number][] = [
  ['current_inqueue_requests', 'Number of requests currently pending in queues.', ({ waiting }) => waiting],
  ['current_executing_requests', 'Number of requests in regular execution phase.', ({ executing }) => executing],
  [
    'current_executing_seats',
    'Concurrency (number of seats) occupied by the currently executing requests.',
    ({ executingSeats }) => executingSeats,
  ],
];
for (const [name, help, value] of byFlow) {
  new Gauge({
    name: prefix + name,
    help,
    labelNames: ['priority_level', 'flow_schema'],
    registers: [metrics],
    collect() {
      for (const source of flowControlMetrics) {
        for (const counts of source.counts) {
          this.set({ priority_level: counts.levelName, flow_schema: counts.schemaName }, value(counts));
        }
      }
    },
  });
}

const byLevel: readonly [name: string, help: string, value: (level: PriorityLevel) => number][] = [
  ['nominal_limit_seats', 'Nominal number of execution seats of each priority level.', (level) => level.nominalSeats],
  [
    'current_limit_seats',
    'Number of execution seats that a priority level has now, with those that it has borrowed.',
    (level) => Math.max(level.nominalSeats, level.seatsInUse),
  ],
  ['lower_limit_seats', 'Lower bound on the seats that a priority level keeps.', (level) => level.lowerSeats],
  ['upper_limit_seats', 'Upper bound on the seats that a priority level may take.', (level) => level.upperSeats],
];
for (const [name, help, value] of byLevel) {
  new Gauge({
    name: prefix + name,
    help,
    labelNames: ['priority_level'],
    registers: [metrics],
    collect() {
      for (const { levels } of flowControlMetrics) {
        for (const level of levels) this.set({ priority_level: level.name }, value(level));
      }
    },
  });
}

new Counter({
  name: `${prefix}dispatched_requests_total`,
  help: 'Number of requests executed by API Priority and Fairness.',
  labelNames: ['priority_level', 'flow_schema'],
  registers: [metrics],
  collect() {
    this.reset();
    for (const source of flowControlMetrics) {
      for (const { levelName, schemaName, dispatched } of source.counts) {
        if (dispatched > 0) this.inc({ priority_level: levelName, flow_schema: schemaName }, dispatched);
      }
    }
  },
});

new Counter({
  name: `${prefix}rejected_requests_total`,
  help: 'Number of requests rejected by API Priority and Fairness.',
  labelNames: ['priority_level', 'flow_schema', 'reason'],
  registers: [metrics],
  collect() {
    this.reset();
    for (const source of flowControlMetrics) {
      for (const { levelName, schemaName, rejected } of source.counts) {
        for (const [reason, count] of Object.entries(rejected)) {
          this.inc({ priority_level: levelName, flow_schema: schemaName, reason }, count);
        }
      }
    }
  },
});

/** Samples of each flow, from every server of this process. */
function ofFlows(read: (counts: FlowCounts, labels: Record<string, string>) => ReturnType<Buckets['samples']>) {
  return [...flowControlMetrics].flatMap((source) =>
    [...source.counts].flatMap((counts) =>
      read(counts, { priority_level: counts.levelName, flow_schema: counts.schemaName }),
    ),
  );
}

const waits = `${prefix}request_wait_duration_seconds`;
publishHistogram(waits, 'Length of time a request spent waiting in its queue.', () =>
  ofFlows((counts, labels) =>
    (['true', 'false'] as const).flatMap((execute) => counts.waits[execute].samples(waits, { ...labels, execute })),
  ),
);

const executions = `${prefix}request_execution_seconds`;
publishHistogram(executions, 'Duration of initial stage of request execution in API Priority and Fairness.', () =>
  ofFlows((counts, labels) => counts.executions.samples(executions, { ...labels, type: 'regular' })),
);
