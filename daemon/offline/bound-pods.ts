// Asks every server which pods are still bound to this node, before the node starts any from its checkpoint.
import { join } from 'node:path';
import { isApiError } from '../apimachinery/api-error.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import { pods } from '../apimachinery/types/resources.ts';
import { createHttpsClient, type HttpsClient } from '../client/https-client.ts';
import type { Config } from '../config/config.ts';
import { isBalanced } from '../lib/balanced-url.ts';
import { unlessAborted, withTimeout } from '../lib/bounded-wait.ts';
import { hostOf } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { pollUntil } from '../lib/retry.ts';
import { runningTimeout } from '../lib/running-timeout.ts';
import { readCa, readPair } from '../pki/pki.ts';
import { dialTcp, dialTls } from '../transport/dial.ts';
import { checkApiServerIdentity } from '../transport/tls/api-server-identity.ts';

const connectTimeoutMs = 2000;
const answerTimeoutMs = 10_000;

async function isListening(server: string, signal: AbortSignal): Promise<boolean> {
  const address = { host: hostOf(server), port: Number(new URL(server).port || 443) };
  const attempt = new AbortController();
  const cancel = runningTimeout(connectTimeoutMs, () => attempt.abort());
  const socket = await dialTcp(address, AbortSignal.any([signal, attempt.signal])).catch(() => undefined);
  cancel();
  socket?.destroy();
  if (socket === undefined || isBalanced(server)) return socket !== undefined;

  // A server that starts without a quorum has its port open only for the control API, and resets other handshakes.
  try {
    (await dialTls({ ...address, rejectUnauthorized: false }, answerTimeoutMs, signal)).destroy();
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ECONNRESET';
  }
}

/** Needs no component: the certificate is read from the disk. */
export function connectAsKubelet({ dataDir }: Config, server: string, stopConnecting: AbortSignal): HttpsClient {
  const pki = join(dataDir, 'pki');
  const tls = { ...readPair(pki, 'kubelet'), ca: readCa(pki, 'ca'), checkServerIdentity: checkApiServerIdentity };
  return createHttpsClient({ servers: [server], tls, userAgent: 'balsad', stopConnecting });
}

/** Lists this node's pods as its kubelet. The list is a consistent read, so only a server with a quorum answers. */
export async function listOwnPods(config: Config, server: string, signal: AbortSignal): Promise<readonly Pod[]> {
  const limited = withTimeout(signal, answerTimeoutMs);
  const client = connectAsKubelet(config, server, limited);
  try {
    return (await unlessAborted(client.list(pods, { fieldSelector: `spec.nodeName=${config.nodeName}` }), limited))
      .items;
  } finally {
    client.close();
  }
}

export interface BoundPodsQuestion {
  readonly servers: readonly string[];
  readonly listPods: (server: string) => Promise<readonly Pod[]>;
  /** How long to keep asking while a server accepts connections but cannot answer, as during an election. */
  readonly patienceMs: number;
  readonly intervalMs: number;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/** Returns the uids of the pods that this node may still run, or undefined if no server answers. */
export async function askForBoundPods(question: BoundPodsQuestion): Promise<ReadonlySet<string> | undefined> {
  const { servers, listPods, patienceMs, intervalMs, signal, logger } = question;
  const deadline = performance.now() + patienceMs;
  let bound: readonly Pod[] | undefined;

  /** Returns whether the server may answer later. */
  const ask = async (server: string): Promise<boolean> => {
    if (!(await isListening(server, signal))) return false;
    try {
      bound = await listPods(server);
    } catch (err) {
      logger.debug({ err, server }, "cannot list this node's pods");
      // The cluster has replaced the pods of a node that it no longer admits.
      if (isApiError(err, 'Unauthorized') || isApiError(err, 'Forbidden')) bound ??= [];
    }
    return true;
  };
  const isSettled = async (): Promise<boolean> => {
    const mayAnswerLater = (await Promise.all(servers.map(ask))).includes(true);
    return bound !== undefined || !mayAnswerLater || performance.now() >= deadline;
  };
  await pollUntil(isSettled, { intervalMs, signal });

  const staying = bound?.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  return staying && new Set(staying.map(({ metadata }) => metadata.uid ?? ''));
}
