/**
 * Options of a TCP listener or connection. After two silent minutes the kernel probes the peer, ten times a second apart, and ends
 * the connection if the peer has vanished. `keepAlive` alone would leave the delay at the kernel's two hours.
 */
export const tcpKeepalive = { keepAlive: true, keepAliveInitialDelay: 120_000 } as const;
