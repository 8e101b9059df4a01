import * as shape from '../../lib/report-shape.ts';

export const maxSamples = 24 * 60;

/** The answer of a kubelet's `/stats/history`: up to a day of samples, oldest first. */
export interface UsageHistory {
  /** Seconds since 1970, millicores, and the bytes in use of the memory and of the node's disk. */
  readonly samples: readonly (readonly [time: number, cpu: number, memory: number, disk: number])[];
  readonly diskBytes: number;
}

const figure = shape.integer(-(2 ** 64), 2 ** 64);

function sampleShape(value: unknown): UsageHistory['samples'][number] {
  const [time, cpu, memory, disk] = shape.list((one) => one, 4)(value);
  return [shape.integer(0, 2 ** 40)(time), figure(cpu), figure(memory), figure(disk)];
}

export const usageHistoryShape = shape.fields<UsageHistory>({
  samples: shape.list(sampleShape, maxSamples),
  diskBytes: figure,
});
