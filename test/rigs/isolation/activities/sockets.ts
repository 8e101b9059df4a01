// A client without credentials holds connections to each listener: very many at once, or a few for a long time.
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { pollUntil } from '../../../../daemon/lib/retry.ts';
import { connectionLimits } from '../../../../daemon/transport/connection-limits.ts';
import { forEachAtOnce } from '../../../harness/at-once.ts';
import { callAt, ignore, openTcp, reached, request, withSession } from '../connection.ts';
import { type Endpoint, findListeners, waysTo } from '../listeners.ts';
import type { Activity, Rig } from '../rig.ts';

const crowdSize = 700;
/** A node may admit a burst, but `maxCrowdMs` later it may keep only this many of a crowd. */
const maxKept = 600;
const maxCrowdMs = connectionLimits.burstMs + 10_000;
/** Two minutes, which is Node's timeout of a handshake, and time for a busy node to notice. */
const maxStallMs = 140_000;

/** Returns the first bytes that a TLS client sends to the endpoint. */
function clientHelloFor({ servername }: Endpoint): Promise<Buffer> {
  return new Promise((resolve) => {
    const socket = new Duplex({ read() {}, write: (bytes) => resolve(Buffer.from(bytes)) });
    connectTls({ socket, servername, ALPNProtocols: ['h2', 'http/1.1'] }).on('error', ignore);
  });
}

/** What the client sends before it falls silent. */
async function openingsFor(endpoint: Endpoint): Promise<[string, Buffer][]> {
  const hello = await clientHelloFor(endpoint);
  return Object.entries({
    nothing: Buffer.alloc(0),
    'half a ClientHello': hello.subarray(0, 50),
    'a ClientHello': hello,
  });
}

async function stall({ cluster }: Rig, endpoint: Endpoint, opening: Buffer): Promise<Socket> {
  const socket = openTcp(endpoint, { localAddress: cluster.strangerAddress }).resume();
  socket.write(opening);
  await reached(socket, 'connect');
  return socket;
}

const countOpen = (sockets: readonly Socket[]): number => sockets.filter(({ destroyed }) => !destroyed).length;

async function checkOthersGetIn({ cluster, thief, findings }: Rig, crowded: Endpoint): Promise<void> {
  const ofNode = await withSession(waysTo(cluster, 'api').direct, thief.node.credential, (session) =>
    request(session, { ':path': '/api' }),
  );
  if (ofNode?.headers[':status'] !== 200) findings.add('locked out', `a node, by a crowd at ${crowded.name}`);

  const { reply, error } = await callAt(waysTo(cluster, 'control').direct, cluster.admin.credential, 'Settings/List');
  if (reply === undefined) findings.add('locked out', `an administrator, by a crowd at ${crowded.name}`, error);
}

export const crowdListeners: Activity = async (rig, step) => {
  // HAProxy serves the public, under limits of its own.
  const listeners = (await findListeners(rig.cluster)).filter(({ port }) => port !== 80 && port !== 443);
  const crowds = new Map<string, Socket[]>();
  for (const { item: listener, turn } of step.deal('listeners', listeners, listeners.length)) {
    const openings = await openingsFor(listener);
    const [sent, opening] = openings[turn % openings.length];
    step.sent.push({ to: listener.name, sent });

    const sockets: Socket[] = [];
    const open = async () => sockets.push(await stall(rig, listener, opening));
    await forEachAtOnce(Array.from({ length: crowdSize }), open, 32);
    crowds.set(listener.name, sockets);
    rig.findings.count('connections were opened in crowds', sockets.length);
    await checkOthersGetIn(rig, listener);
  }

  const areThinned = (): boolean => [...crowds.values()].every((sockets) => countOpen(sockets) <= maxKept);
  await pollUntil(areThinned, { intervalMs: 500, timeoutMs: maxCrowdMs });
  for (const [name, sockets] of crowds) {
    const kept = countOpen(sockets);
    if (kept > maxKept) rig.findings.add('sockets kept', `a crowd, at ${name}`, { kept, sent: step.sent });
    for (const socket of sockets) socket.destroy();
  }
};

export const stallHandshakes: Activity = async (rig) => {
  const stalled = new Map<Socket, string>();
  for (const listener of await findListeners(rig.cluster))
    for (const [sent, opening] of await openingsFor(listener))
      stalled.set(await stall(rig, listener, opening), `one that sent ${sent}, at ${listener.name}`);
  rig.findings.count('handshakes were stalled', stalled.size);

  await pollUntil(() => countOpen([...stalled.keys()]) === 0, { intervalMs: 500, timeoutMs: maxStallMs });
  for (const [socket, summary] of stalled) {
    if (!socket.destroyed) rig.findings.add('sockets kept', summary, { forMs: maxStallMs });
    socket.destroy();
  }
};
