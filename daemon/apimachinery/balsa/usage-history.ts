/** The answer of a kubelet's `/stats/history`: up to a day of samples, oldest first. */
export interface UsageHistory {
  /** Seconds since 1970, millicores, and the bytes in use of the memory and of the node's disk. */
  readonly samples: readonly (readonly [time: number, cpu: number, memory: number, disk: number])[];
  readonly diskBytes: number;
}
