import type { ControlClient } from '../services.ts';

/** A control API that answers each list with `objects[resource]`, or fails with it. It can do nothing else but `more`. */
export const listingControl = (objects: Record<string, object[] | Error>, more = {}) =>
  ({
    ...more,
    *raw({ path }: { path: string }) {
      const items = objects[path.replace(/^.*\/|\?.*/g, '')] ?? [];
      if (items instanceof Error) throw items;
      yield { chunk: Buffer.from(JSON.stringify({ items })) };
    },
  }) as unknown as ControlClient;
