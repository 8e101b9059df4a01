// The silences of `balsactl silence`. They are one store key and no API object, so that no RBAC rule can grant them.
import type { Silence } from '../../proto/generated/balsa/control/v1/control.ts';
import type { SilenceRequest } from '../../proto/generated/balsa/control/v1/settings.ts';
import { apiError } from '../apimachinery/api-error.ts';
import type { Store } from '../store/store.ts';

const key = Buffer.from('/balsa/silences');

const maxSilences = 200;
const maxDays = 366;
const maxSeconds = maxDays * 86_400;
const maxTextLength = 600;

interface Stored {
  readonly id: string;
  readonly coversDown: boolean;
  readonly until: number;
  readonly by: string;
}

type SilenceStore = Pick<Store, 'range' | 'txn'>;

/** One that would last too long was made by a server whose clock was far ahead. */
function activeIn(value: Buffer | undefined, now: number): Stored[] {
  const all = JSON.parse(value?.toString() ?? '[]') as Stored[];
  return all.filter(({ until }) => until > now / 1000 && until < now / 1000 + maxSeconds + 86_400);
}

/** Reads this server's copy, which needs no quorum. */
export async function readSilences(store: Pick<Store, 'range'>, now: number): Promise<Silence[]> {
  const { kvs } = await store.range({ key, serializable: true });
  return activeIn(kvs[0]?.value, now).map(({ until, ...rest }) => ({ ...rest, untilUnixSeconds: BigInt(until) }));
}

/** Expired silences go with each change. */
async function update(store: SilenceStore, now: number, change: (active: Stored[]) => Stored[]): Promise<void> {
  for (;;) {
    const [stored] = (await store.range({ key })).kvs;
    const value = Buffer.from(JSON.stringify(change(activeIn(stored?.value, now))));
    const { succeeded } = await store.txn({
      compare: [{ key, result: 'equal', target: { modRevision: stored?.modRevision ?? 0 } }],
      success: [{ put: { key, value } }],
      failure: [],
    });
    if (succeeded) return;
  }
}

/** Replaces an earlier silence of the same problem. Returns its end, in seconds since the epoch. */
export async function addSilence(
  store: SilenceStore,
  { id, seconds, coversDown }: SilenceRequest,
  user: string,
  now: number,
): Promise<number> {
  if (id.length > maxTextLength || !/^[!-~]+$/.test(id))
    throw apiError('BadRequest', 'that is not the ID of a problem: balsactl status shows the IDs');
  if (seconds <= 0n || seconds > maxSeconds) throw apiError('BadRequest', `a silence lasts from 1s to ${maxDays}d`);

  const until = Math.ceil(now / 1000) + Number(seconds);
  const by = user.slice(0, maxTextLength);
  await update(store, now, (active) => {
    const others = active.filter((one) => one.id !== id);
    if (others.length >= maxSilences)
      throw apiError('BadRequest', `${maxSilences} problems are silenced already: end one of those silences first`);
    return [...others, { id, coversDown, until, by }];
  });
  return until;
}

export const endSilence = (store: SilenceStore, id: string, now: number): Promise<void> =>
  update(store, now, (active) => {
    if (!active.some((one) => one.id === id))
      throw apiError(
        'NotFound',
        `${JSON.stringify(id.slice(0, maxTextLength))} is not silenced: balsactl status lists what is`,
      );
    return active.filter((one) => one.id !== id);
  });
