// Linux's limits on what execve takes. Beyond them a container's log says only "argument list too long".
import type { ContainerConfig } from '../runtime/runtime.ts';

/** With pages of 4 KiB and a stack limit of 8 MiB. Larger ones allow more, so exceeding these is only a warning. */
const maxStringBytes = 128 * 1024;
const maxTotalBytes = 2 * 1024 * 1024;
export const pointerBytes = 8;

const remedy = 'If the container fails with "argument list too long", mount the data as a volume';

/** Names what is too large, without its value. */
export function execSizeWarning({ envs, command, args }: ContainerConfig): string | undefined {
  const sized = (name: string, text: string) => ({ name, bytes: Buffer.byteLength(text) + 1 });
  const strings = [
    ...envs.map(({ key, value }) => sized(`Environment variable ${key}`, `${key}=${value}`)),
    ...command.map((word, at) => sized(`command[${at}]`, word)),
    ...args.map((word, at) => sized(`args[${at}]`, word)),
  ];
  const large = strings.find(({ bytes }) => bytes > maxStringBytes);
  if (large !== undefined)
    return `${large.name} takes ${large.bytes} bytes, and Linux usually allows ${maxStringBytes}. ${remedy}`;
  const total = strings.reduce((sum, { bytes }) => sum + bytes + pointerBytes, 0);
  if (total <= maxTotalBytes) return undefined;
  return (
    `The arguments and ${envs.length} environment variables take ${total} bytes, and Linux usually allows ${maxTotalBytes}. ` +
    `${remedy}, or set enableServiceLinks: false`
  );
}
