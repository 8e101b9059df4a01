/** What Node is told for `balsad`; the package's launcher says the same. The reasons are in docs/internals/performance.md. */
export const nodeOptions = [
  // Threads for V8 by the number of cores: four of them on two cores leave none to the API while the heap is marked.
  '--v8-pool-size=0',
  // After one burst of writes V8 would put the objects of every later write into its old heap, and collect that every few seconds.
  '--no-allocation-site-pretenuring',
  // V8 would let a large heap grow to four times what is alive before it collects again.
  '--heap-growing-percent=40',
];
