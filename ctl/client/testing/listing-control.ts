/** A control API that answers each list with `objects[resource]`, or fails with it. It can do nothing else. */
export const listingControl = (objects: Record<string, object[] | Error>) => ({
  *raw({ path }: { path: string }) {
    const items = objects[path.replace(/^.*\/|\?.*/g, '')] ?? [];
    if (items instanceof Error) throw items;
    yield { chunk: Buffer.from(JSON.stringify({ items })) };
  },
});
