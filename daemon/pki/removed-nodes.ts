import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import { formatTime } from '../apimachinery/time.ts';
import type { ConfigMap } from '../apimachinery/types/core-v1.ts';
import { configmaps } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { SharedInformers } from '../client/informer.ts';
import type { Logger } from '../lib/logger.ts';
import { own } from '../lib/own-keys.ts';
import { writeSecretFile } from '../lib/replace-file.ts';
import { backdateMs } from '../transport/tls/certificate.ts';
import type { HeldCertificate } from '../transport/tls/client-trust.ts';
import type { Revocations } from '../transport/tls/revocations.ts';
import { RenewalNews } from './live-pki.ts';

const key = { namespace: 'kube-system', name: 'balsa-removed-nodes' };
/** No certificate of a node lasts as long. */
const forgetMs = 2 * 365 * 86_400_000;
const attempts = 10;

/** When each node was removed. */
type Times = Readonly<Record<string, string>>;

/** The earliest date of a certificate that a revocation at this time spares. */
export const justAfter = (revokedAt: Date): Date => new Date(revokedAt.getTime() + 1000);

export const removedNodesFile = (dataDir: string): string => join(dataDir, 'pki/removed-nodes.json');

export function writeRemovedNodes(file: string, times: Times): void {
  writeSecretFile(file, `${JSON.stringify(times, undefined, 2)}\n`);
}

/**
 * Nodes that were removed from the cluster, and when: certificates issued to them before that are refused, however long they
 * would last. Kept in the ConfigMap `kube-system/balsa-removed-nodes`, so every server knows, and in a file: the store's ports
 * open before there is an API to ask.
 */
export class RemovedNodes {
  readonly #file: string;
  readonly #logger: Logger;
  readonly #news: RenewalNews;
  #times: Times = {};
  #revocations: Revocations = new Map();

  constructor(file: string, logger: Logger) {
    this.#file = file;
    this.#logger = logger;
    this.#news = new RenewalNews(logger);
    this.#know(this.#read());
  }

  /** Keeps this list equal to the cluster's, until the informers are stopped. */
  follow(informers: SharedInformers): void {
    const take = ({ data = {} }: ConfigMap): void => {
      if (JSON.stringify(data) === JSON.stringify(this.#times)) return;
      this.#know(data);
      writeRemovedNodes(this.#file, data);
      this.#news.tell();
    };
    const only = { namespace: key.namespace, fieldSelector: `metadata.name=${key.name}` };
    informers.informer(configmaps, only).addHandler({ onAdd: take, onUpdate: take });
  }

  get revocations(): Revocations {
    return this.#revocations;
  }

  /** Calls back when `revocations` has changed. */
  readonly changes = (listener: () => void): (() => void) => this.#news.follow(listener);

  readonly isRevoked = ({ node, validFrom }: HeldCertificate): boolean =>
    node !== undefined && validFrom <= (this.#revocations.get(node) ?? Number.NEGATIVE_INFINITY);

  /**
   * The time that a certificate made now for a node is dated from. Of a node that was removed and has joined again it is later than the
   * removal, though the clock of who makes it be behind that of who removed the node.
   */
  readonly issuingTime = (node: string, now: Date): Date => {
    const removedAt = this.#times[node];
    return removedAt === undefined ? now : new Date(Math.max(now.getTime(), Date.parse(removedAt) + 1000));
  };

  /** When a node of that name was removed, as text; undefined when none was. */
  removedAt(node: string): string | undefined {
    return this.#times[node];
  }

  #know(times: Times): void {
    this.#times = times;
    this.#revocations = new Map(Object.entries(times).map(([node, at]) => [node, Date.parse(at) - backdateMs]));
  }

  #read(): Times {
    if (!existsSync(this.#file)) return {};
    try {
      return JSON.parse(readFileSync(this.#file, 'utf8')) as Times;
    } catch (error) {
      this.#logger.warn(
        { err: error, file: this.#file },
        'cannot read the list of removed nodes; will load it from the API',
      );
      return {};
    }
  }
}

/** As `RemovedNodes.isRevoked`, but from the store: a server's own list lags behind. */
export async function isRevokedInStore(client: ApiClient, node: string, validFrom: number): Promise<boolean> {
  const removedAt = own((await unlessNotFound(client.get(configmaps, key)))?.data, node);
  return removedAt !== undefined && validFrom <= Date.parse(removedAt) - backdateMs;
}

/** Makes every certificate worthless that the node was given until now. Returns the time that is recorded. */
export async function revokeCertificatesOf(client: ApiClient, node: string, now = new Date()): Promise<Date> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await record(client, node, now);
    } catch (error) {
      if (attempt === attempts || !(isApiError(error, 'Conflict') || isApiError(error, 'AlreadyExists'))) throw error;
    }
  }
}

async function record(client: ApiClient, node: string, now: Date): Promise<Date> {
  const known = await unlessNotFound(client.get(configmaps, key));
  const recent = Object.entries(known?.data ?? {}).filter(([, at]) => Date.parse(at) > now.getTime() - forgetMs);
  // A certificate that was issued right after the last revocation is dated ahead. A date further ahead is from a wrong clock.
  const aheadMs = justAfter(new Date(own(known?.data, node) ?? 0)).getTime() - now.getTime();
  const at = formatTime(aheadMs > 0 && aheadMs < backdateMs ? new Date(now.getTime() + aheadMs) : now);
  const data = { ...Object.fromEntries(recent), [node]: at };
  if (known === undefined) await client.create(configmaps, { metadata: { ...key }, data });
  else await client.update(configmaps, { ...known, data });
  return new Date(at);
}
