import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { sleep } from './real-time.ts';

/** The type of a status condition that is to be True, `deleted`, or a test of the object or list. */
export type Condition<T> = string | ((value: T) => unknown);

interface Observed {
  readonly metadata?: { readonly name?: string; readonly generation?: number };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

const pollMs = { first: 5, most: 100 };
const shownCharacters = 4000;

function hasCondition({ metadata, status }: Observed, type: string): boolean {
  // A status from before the last change of the spec says nothing about it.
  if ((status?.observedGeneration ?? Number.POSITIVE_INFINITY) < (metadata?.generation ?? 0)) return false;
  return status?.conditions?.some((one) => one.type === type && one.status === 'True') === true;
}

async function holds(condition: Condition<never>, value: unknown): Promise<boolean> {
  if (typeof condition === 'function') return value !== undefined && Boolean(await condition(value as never));
  const objects = [value ?? []].flat() as Observed[];
  if (condition === 'deleted') return objects.length === 0;
  return objects.length > 0 && objects.every((object) => hasCondition(object, condition));
}

function describe(value: unknown): string {
  const lines = ([value ?? []].flat() as Observed[]).map(
    ({ metadata, status }) => `${metadata?.name} has the status ${stringifyExact(status ?? {})}`,
  );
  return lines.join('\n').slice(0, shownCharacters) || 'there is no such object';
}

/** Reads until the condition holds, and returns what was read last. After the timeout, throws an Error that shows it. */
export async function waitUntil(
  target: string,
  read: () => Promise<unknown>,
  condition: Condition<never>,
  timeoutMs: number,
): Promise<unknown> {
  let isLate = false;
  void sleep(timeoutMs).then(() => {
    isLate = true;
  });
  for (let pauseMs = pollMs.first; ; pauseMs = Math.min(pauseMs * 1.5, pollMs.most)) {
    const value = await read();
    if (await holds(condition, value)) return value;
    if (isLate)
      throw new Error(`timed out after ${timeoutMs} ms waiting for ${target}: ${condition}\n${describe(value)}`);
    await sleep(pauseMs);
  }
}
