import type { Writable } from 'node:stream';

/** Writes to a streaming call, and waits while its caller is behind. Leaves no listener, since a watch may wait countless times. */
export async function writeReply(call: Writable & { readonly cancelled: boolean }, reply: unknown): Promise<void> {
  if (call.write(reply) || call.cancelled) return;
  await new Promise<void>((resolve) => {
    const resume = (): void => {
      call.off('drain', resume).off('cancelled', resume);
      resolve();
    };
    call.on('drain', resume).on('cancelled', resume);
  });
}
