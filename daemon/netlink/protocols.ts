export type Protocol = 'TCP' | 'UDP' | 'SCTP';

export const protocolNumbers: Readonly<Record<Protocol, number>> = { TCP: 6, UDP: 17, SCTP: 132 };
