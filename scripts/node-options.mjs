/** What Node is told for `balsad`; the package's launcher says the same. */
export const nodeOptions = [
  // Threads for V8 by the number of cores: four of them on two cores leave none to the API while the heap is marked.
  // At 4,500 updates a second of 220,000 objects, the p99 around a full collection was 20 to 35 ms, against a median of 82 ms without.
  '--v8-pool-size=0',
  // After one burst of writes V8 would put the objects of every later write into its old heap. Without the flag, that took
  // a full collection about every 65,000 writes; with it, there is one only when the heap has grown.
  '--no-allocation-site-pretenuring',
  // V8 would let a large heap grow to four times what is alive before it collects again.
  // The flag lowers the peak memory of a 5,000-pod rollout by a fifth, for a few more full collections.
  '--heap-growing-percent=40',
];
