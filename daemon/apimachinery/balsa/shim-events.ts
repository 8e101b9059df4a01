// The events with which a kubelet tells pods about their containerd shim.

export const shimEventReasons = {
  unresponsive: 'ShimUnresponsive',
  responsive: 'ShimResponsive',
  stuck: 'ShimStuck',
  died: 'ShimDied',
} as const;

/** While a shim does not answer, its event is repeated this often. */
export const unresponsiveRepeatMs = 5 * 60_000;
