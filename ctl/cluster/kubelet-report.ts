// Reads a document of a node's kubelet, which may answer anything, and for any length of time.

import { parseReport, type Shape } from '../../daemon/lib/report-shape.ts';
import { rawStart } from '../client/raw.ts';
import type { ControlClient } from '../client/services.ts';

/** A node may wait two seconds for its disks. The rest is for a busy node and server. */
const timeoutMs = 5000;
const maxBytes = 4 << 20;

export async function readKubeletReport<T>(
  client: ControlClient,
  node: string,
  route: string,
  shape: Shape<T>,
): Promise<T> {
  const timeout = AbortSignal.timeout(timeoutMs);
  const path = `/api/v1/nodes/${encodeURIComponent(node)}/proxy/${route}`;
  const json = await rawStart(client, path, maxBytes, timeout).catch((error: Error) => {
    throw timeout.aborted ? new Error('it does not answer') : error;
  });
  return parseReport(json, shape);
}
