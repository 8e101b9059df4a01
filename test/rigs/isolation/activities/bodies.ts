// A client without credentials and the removed node send many requests that lack their last byte, to each listener.
import type { ClientHttp2Session, OutgoingHttpHeaders } from 'node:http2';
import { endsWithin } from '../../../../daemon/lib/bounded-wait.ts';
import { gatewayPath } from '../../../../daemon/volumes/backups/restic/job-messages.ts';
import { grpcFrame, grpcHeaders, ignore, isOpen, methodsAt, withSession } from '../connection.ts';
import { findListeners } from '../listeners.ts';
import { sizeMiB } from '../memory.ts';
import type { Activity } from '../rig.ts';

const requestCount = 100;
/** A listener that has answered this many before their end does not wait for bodies. */
const enoughRefusals = 5;
/** Just below the largest body that the Kubernetes API takes. */
const body = grpcFrame(Buffer.alloc(3_000_000, 1));
const maxGrowthMiB = 150;
/** A node that takes no more bytes for this long has stopped reading. */
const writeTimeoutMs = 2000;

const httpPaths = ['/api/v1/namespaces/default/configmaps', `${gatewayPath}data/${'0'.repeat(64)}`];

async function sendUnfinished(session: ClientHttp2Session, headers: OutgoingHttpHeaders): Promise<number> {
  let [sent, refused] = [0, 0];
  while (sent < requestCount && refused < enoughRefusals && isOpen(session)) {
    const stream = session.request({ ...headers, 'content-length': body.length }).on('error', ignore);
    stream.once('response', () => refused++);
    const written = new Promise((resolve) => stream.resume().on('close', resolve).write(body.subarray(0, -1), resolve));
    sent++;
    if (!(await endsWithin(writeTimeoutMs, written))) break;
  }
  return sent;
}

export const leaveBodiesUnfinished: Activity = async ({ cluster, findings, removedNode }, step) => {
  const pairs = { 'a client without credentials': undefined, 'the removed node': removedNode.kubelet };
  for (const listener of await findListeners(cluster))
    for (const [actor, pair] of Object.entries(pairs)) {
      const unary = methodsAt(listener).filter(([, { requestStream }]) => !requestStream);
      const headers =
        unary.length > 0
          ? { ...grpcHeaders, ':path': step.random.pick(unary)[1].path }
          : { ':method': 'POST', ':path': step.random.pick(httpPaths), 'content-type': 'application/json' };
      step.sent.push({ actor, to: listener.name, headers });

      await withSession(listener, { pair, localAddress: cluster.strangerAddress }, async (session) => {
        const before = sizeMiB(listener.node.pid);
        findings.count('requests were left unfinished', await sendUnfinished(session, headers));
        const grownMiB = sizeMiB(listener.node.pid) - before;
        if (grownMiB > maxGrowthMiB)
          findings.add('memory grew', `${actor} fills it at ${listener.name}`, { grownMiB, headers });
      });
    }
};
