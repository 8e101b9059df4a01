/** The TCP ports of replicated volumes. DRBD's guide and LINSTOR use 7000 to 7999, which stay free for the host. */
export const replicationPorts = { first: 17400, last: 17899 } as const;
