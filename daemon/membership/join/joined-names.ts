// Keeps a node's name to one machine. A Node object does not show every name that has certificates: it appears only some
// seconds after the join, and `kubectl delete node` revokes nothing. So the ConfigMap `kube-system/balsa-joined-nodes`
// records when each name last joined.
import { unlessAlreadyExists, unlessNotFound } from '../../apimachinery/api-error.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { ConfigMap } from '../../apimachinery/types/core-v1.ts';
import { configmaps } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { within } from '../../lib/bounded-wait.ts';
import { revokeCertificatesOf } from '../../pki/removed-nodes.ts';
import type { JoinContext } from './join-context.ts';

const key = { namespace: 'kube-system', name: 'balsa-joined-nodes' };
/** So many of the longest names fit into a ConfigMap. */
const maxNames = 3500;
const recordTimeoutMs = 3000;

export interface AdmittedNode {
  readonly name: string;
  readonly hasNode: boolean;
  /** The machine has shown that it holds the key of this name. */
  readonly hasKey: boolean;
}

/**
 * Records a join, just before its certificates are issued. If another machine may hold certificates for the name, they are
 * revoked, or that machine could read the new node's Secrets. Returns the time of that revocation.
 */
export async function claimName(
  { client, logger }: Pick<JoinContext, 'client' | 'logger'>,
  { name, hasNode, hasKey }: AdmittedNode,
): Promise<Date | undefined> {
  const record = await unlessNotFound(client.get(configmaps, key));
  const isReplacement = !hasKey && (hasNode || Object.hasOwn(record?.data ?? {}, name));
  const revokedAt = isReplacement ? await revokeCertificatesOf(client, name) : undefined;
  if (revokedAt !== undefined) logger.info({ node: name }, 'the earlier certificates of a joining node are revoked');

  // An admission webhook may refuse the write or hang, because its pods wait for this very node.
  const recorded = recordJoin(client, record, name).catch((err: unknown) =>
    logger.warn({ err, node: name }, 'cannot record a join: remove the node before another takes its name'),
  );
  await within(recordTimeoutMs, recorded);
  return revokedAt;
}

async function recordJoin(client: ApiClient, record: ConfigMap | undefined, name: string): Promise<void> {
  if (record === undefined) await unlessAlreadyExists(client.create(configmaps, { metadata: { ...key } }));

  const newestFirst = Object.entries(record?.data ?? {}).sort(([, a], [, b]) => Date.parse(b) - Date.parse(a));
  const forgotten = Object.fromEntries(newestFirst.slice(maxNames).map(([old]) => [old, null]));
  // A patch does not conflict with those of nodes that join at the same time.
  await client.patch(configmaps, key, { data: { ...forgotten, [name]: formatTime(new Date()) } }, { type: 'merge' });
}
