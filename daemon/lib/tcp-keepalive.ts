/**
 * Options of a TCP listener or connection. After two silent minutes the kernel probes the peer, ten times a second apart, and ends
 * the connection if the peer has vanished. `keepAlive` alone would leave the delay at the kernel's two hours.
 */
export const tcpKeepalive = { keepAlive: true, keepAliveInitialDelay: 120_000 } as const;

/** The silence before a probe on an agent's idle connections. It keeps a NAT's mapping, and costs 0.6 MB a day for each connection. */
export const natKeepaliveMs = 20_000;
