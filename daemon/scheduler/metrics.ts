import { Counter, exponentialBuckets, Gauge, Histogram } from 'prom-client';
import { metrics } from '../lib/metrics/metrics.ts';

const registers = [metrics];
const profile = 'default-scheduler';

const pending = new Gauge({
  name: 'scheduler_pending_pods',
  help: 'Pods that wait in each queue.',
  labelNames: ['queue'],
  registers,
});
const incoming = new Counter({
  name: 'scheduler_queue_incoming_pods_total',
  help: 'Pods that have entered each queue, by what put them there.',
  labelNames: ['event', 'queue'],
  registers,
});
const attempts = new Counter({
  name: 'scheduler_schedule_attempts_total',
  help: 'Attempts to place a pod: it was scheduled, it fits nowhere (unschedulable), or the scheduler failed (error).',
  labelNames: ['profile', 'result'],
  registers,
});
const attemptDuration = new Histogram({
  name: 'scheduler_scheduling_attempt_duration_seconds',
  help: 'Seconds that an attempt takes, binding included.',
  labelNames: ['profile', 'result'],
  buckets: exponentialBuckets(0.001, 2, 15),
  registers,
});
const algorithmDuration = new Histogram({
  name: 'scheduler_scheduling_algorithm_duration_seconds',
  help: 'Seconds that choosing a node takes.',
  buckets: exponentialBuckets(0.001, 2, 15),
  registers,
});
const podAttempts = new Histogram({
  name: 'scheduler_pod_scheduling_attempts',
  help: 'Attempts that a pod needed until it was placed.',
  buckets: exponentialBuckets(1, 2, 5),
  registers,
});
const podDuration = new Histogram({
  name: 'scheduler_pod_scheduling_sli_duration_seconds',
  help: 'E2e latency for a pod being scheduled, from the time the pod enters the scheduling queue and might involve multiple scheduling attempts.',
  labelNames: ['attempts'],
  buckets: exponentialBuckets(0.01, 2, 20),
  registers,
});
const preemptionAttempts = new Counter({
  name: 'scheduler_preemption_attempts_total',
  help: 'Attempts to preempt pods.',
  registers,
});
const preemptionVictims = new Histogram({
  name: 'scheduler_preemption_victims',
  help: 'Pods that one preemption takes away.',
  buckets: exponentialBuckets(1, 2, 7),
  registers,
});
const cacheSize = new Gauge({
  name: 'scheduler_cache_size',
  help: 'Nodes and pods that the scheduler knows, and pods that it takes as bound already.',
  labelNames: ['type'],
  registers,
});

/** The size of each queue, under the names dashboards know. */
export function setPendingPods(queue: string, size: number): void {
  if (queue !== 'inflight') {
    pending.labels(queue).set(size);
  }
}

export function countIncomingPod(event: string, queue: string): void {
  incoming.labels(event, queue).inc();
}

export type AttemptResult = 'scheduled' | 'unschedulable' | 'error';

export function countAttempt(result: AttemptResult, seconds: number): void {
  attempts.labels(profile, result).inc();
  attemptDuration.labels(profile, result).observe(seconds);
}

export function countAlgorithm(seconds: number): void {
  algorithmDuration.observe(seconds);
}

export function countScheduledPod(tries: number, seconds: number): void {
  podAttempts.observe(tries);
  podDuration.labels(tries >= 15 ? '15+' : String(tries)).observe(seconds);
}

export function countPreemption(victims: number): void {
  preemptionAttempts.inc();
  if (victims > 0) {
    preemptionVictims.observe(victims);
  }
}

export function setCacheSize(nodes: number, pods: number): void {
  cacheSize.labels('nodes').set(nodes);
  cacheSize.labels('pods').set(pods);
}
