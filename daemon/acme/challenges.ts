/** The leader's part of HTTP-01. The nodes' is in haproxy/acme-challenges.ts. */
import { setTimeout as delay } from 'node:timers/promises';
import { unlessNotFound } from '../apimachinery/api-error.ts';
import { type IngressNodeChoice, ingressNodeSelector } from '../apimachinery/balsa/ingress-nodes.ts';
import { configmaps, nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { challengeRecord, isKeyAuthorization } from '../haproxy/acme-challenges.ts';
import { digest } from '../haproxy/encoding.ts';
import { servingNodes } from '../haproxy/serving-nodes.ts';
import { backoffMs } from '../lib/backoff.ts';
import { AcmeError } from './acme-error.ts';

const nodeTimeoutMs = 30_000;
const pollBackoff = { initialMs: 100, maxMs: 1000 };

/** `key` is the TLS Secret's. */
export async function withdrawChallenges(client: ApiClient, key: string): Promise<void> {
  await unlessNotFound(client.patch(configmaps, challengeRecord, { data: { [digest(key)]: null } }, { type: 'merge' }));
}

/**
 * Waits until every chosen node's HAProxy answers, and returns the nodes that do not in time: DNS may not lead to them. Fetching the
 * challenge by its host instead would fail behind a NAT without hairpinning, and with split DNS.
 */
export async function publishChallenges(
  client: ApiClient,
  key: string,
  answers: readonly string[],
  signal: AbortSignal,
  choice: IngressNodeChoice,
): Promise<string[]> {
  if (!answers.every(isKeyAuthorization)) throw new AcmeError('the ACME server has sent an invalid token');
  const value = answers.join('\n');
  const record = { apiVersion: 'v1', kind: 'ConfigMap', metadata: challengeRecord, data: { [digest(key)]: value } };
  const fieldManager = `balsa-acme-${digest(key)}`;
  await client.patch(configmaps, challengeRecord, record, { type: 'apply', fieldManager, force: true });
  const deadline = performance.now() + nodeTimeoutMs;
  for (let round = 0; ; round++) {
    await delay(backoffMs(round, pollBackoff), undefined, { signal });
    const serving = servingNodes((await client.list(nodes, ingressNodeSelector(choice))).items);
    const late = serving.filter(({ report }) => !report?.challenges?.includes(digest(value))).map(({ name }) => name);
    const isOver = performance.now() > deadline;
    if (late.length < serving.length && (late.length === 0 || isOver)) return late;
    if (isOver) throw new Error('HAProxy answers the challenge on no Ready node: see balsactl status');
  }
}
