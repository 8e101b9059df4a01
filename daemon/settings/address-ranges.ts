import type { Config } from '../config/options.ts';
import { nthAddress } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { retry } from '../lib/retry.ts';
import { type Store, StoreError, type StoreErrorCode } from '../store/store.ts';

type Ranges = Pick<Config, 'podCidr' | 'serviceCidr'>;

const key = Buffer.from('/balsa/address-ranges');
const retryMs = 500;
const transient: readonly StoreErrorCode[] = ['timeout', 'no_leader', 'leader_changed', 'unavailable'];
const flags = { podCidr: '--pod-cidr', serviceCidr: '--service-cidr' } as const;

const canonical = (cidrs: string): string =>
  cidrs
    .split(',')
    .map((cidr) => `${nthAddress(cidr, 0)}/${cidr.split('/')[1]}`)
    .join();

/**
 * For a server that takes the ranges from its options, and not from a join: records them in the store, and throws when the cluster
 * has others. Nodes, pods and Services keep their addresses, so the only possible change is to add IPv6.
 */
export async function keepAddressRanges(
  store: Store,
  config: Ranges,
  logger: Logger,
  signal?: AbortSignal,
): Promise<void> {
  const warn = (err: unknown): void => logger.warn({ err }, 'cannot record the address ranges');
  await retry(() => compareAndRecord(store, config), {
    intervalMs: retryMs,
    signal,
    isRetryable: (error) => error instanceof StoreError && transient.includes(error.code),
    onRetry: warn,
  }).catch((error: unknown) => {
    if (!(error instanceof StoreError)) throw error;
    // A server must start on a full disk, for one. Its next start tries again.
    warn(error);
  });
}

async function compareAndRecord(store: Store, config: Ranges): Promise<void> {
  const wanted: Ranges = { podCidr: canonical(config.podCidr), serviceCidr: canonical(config.serviceCidr) };
  const value = Buffer.from(JSON.stringify({ format: 1, ...wanted }));
  const [stored] = (await store.range({ key })).kvs;
  if (stored?.value.equals(value)) return;
  const known = stored === undefined ? wanted : (JSON.parse(stored.value.toString()) as Ranges);
  const changed = (['podCidr', 'serviceCidr'] as const).filter(
    (name) => wanted[name] !== known[name] && !wanted[name].startsWith(`${known[name]},`),
  );
  if (changed.length > 0) {
    const as = (ranges: Ranges): string => changed.map((name) => `${flags[name]} ${ranges[name]}`).join(' ');
    throw new Error(
      `${as(wanted)}: the address ranges of a cluster cannot be changed, except to add IPv6. Start with ${as(known)}. For other ranges, create a new cluster`,
    );
  }
  await store.put({ key, value });
}
