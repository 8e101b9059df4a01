// Linux's limits on what execve takes. Beyond them a container's log says only "argument list too long".
import type { ContainerConfig } from '../runtime.ts';

/** With pages of 4 KiB and a stack limit of 8 MiB. Larger ones allow more, so exceeding these is only a warning. */
const MAX_STRING_BYTES = 128 * 1024;
const MAX_TOTAL_BYTES = 2 * 1024 * 1024;
const POINTER_BYTES = 8;

const remedy = 'If the container fails with "argument list too long", mount the data as a volume';

/** Names what is too large, without its value. */
export function execSizeWarning({ envs, command, args }: ContainerConfig): string | undefined {
  const sized = (name: string, text: string) => ({ name, bytes: Buffer.byteLength(text) + 1 });
  const strings = [
    ...envs.map(({ key, value }) => sized(`Environment variable ${key}`, `${key}=${value}`)),
    ...command.map((word, at) => sized(`command[${at}]`, word)),
    ...args.map((word, at) => sized(`args[${at}]`, word)),
  ];
  const large = strings.find(({ bytes }) => bytes > MAX_STRING_BYTES);
  if (large !== undefined)
    return `${large.name} takes ${large.bytes} bytes, and Linux usually allows ${MAX_STRING_BYTES}. ${remedy}`;
  const total = strings.reduce((sum, { bytes }) => sum + bytes + POINTER_BYTES, 0);
  if (total <= MAX_TOTAL_BYTES) return undefined;
  return (
    `The arguments and ${envs.length} environment variables take ${total} bytes, and Linux usually allows ${MAX_TOTAL_BYTES}. ` +
    `${remedy}, or set enableServiceLinks: false`
  );
}
