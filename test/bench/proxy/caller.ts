// Runs on a node. After a message with an address it keeps opening connections to port 80 of that address, without waiting for
// the last one. A message without an address stops that.
import { connect } from 'node:net';

export interface Order {
  readonly address?: string;
}

/** Well below the second after which the kernel would send the SYN again. */
const giveUpMs = 200;
let timer: NodeJS.Timeout | undefined;

/** The pause is 1% of the time so far, or 1 ms. That bounds the error, and a long wait does not fill the conntrack table. */
function call(address: string, began: number): void {
  const socket = connect(80, address);
  // Failures are expected until the rules are there; the endpoint tells when they are.
  socket.on('error', () => socket.destroy());
  setTimeout(() => socket.destroy(), giveUpMs);
  timer = setTimeout(call, Math.max(1, (performance.now() - began) / 100), address, began);
}

process.on('message', ({ address }: Order) => {
  clearTimeout(timer);
  if (address !== undefined) call(address, performance.now());
  process.send?.('ok');
});
process.on('disconnect', () => process.exit());
