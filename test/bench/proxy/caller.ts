// Runs on a node. Each message names an address and an interval: from then on it opens a new connection to port 80 of that
// address at that interval, without waiting for the last one. A message without an address stops that.
import { connect } from 'node:net';

export interface Order {
  readonly address?: string;
  readonly intervalMs?: number;
}

/** Well below the second after which the kernel would send the SYN again. */
const giveUpMs = 200;
let timer: NodeJS.Timeout | undefined;

process.on('message', ({ address, intervalMs }: Order) => {
  clearInterval(timer);
  if (address !== undefined)
    timer = setInterval(() => {
      const socket = connect(80, address);
      // Failures are expected until the rules are there; the endpoint tells when they are.
      socket.on('error', () => socket.destroy());
      setTimeout(() => socket.destroy(), giveUpMs);
    }, intervalMs);
  process.send?.('ok');
});
process.on('disconnect', () => process.exit());
