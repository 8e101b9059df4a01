import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../lib/errors.ts';
import { formatIp, parseIp } from '../lib/ip.ts';
import { networkName } from './cni-config.ts';

/**
 * Has the `host-local` plugin give these addresses, if they are free, to the sandbox that `create` makes. CRI has no way to ask for an
 * address, but the plugin takes the one after its last reservation, which it keeps in a file. The caller creates one sandbox at a
 * time, and checks what it got.
 */
export async function withNextAddresses<T>(
  ipamDir: string,
  addresses: readonly string[],
  create: () => Promise<T>,
): Promise<T> {
  const directory = join(ipamDir, networkName);
  const cursors = new Map<string, string | undefined>();
  await mkdir(directory, { recursive: true });
  try {
    for (const address of addresses) {
      const ip = parseIp(address);
      if (ip === undefined) throw new Error(`${JSON.stringify(address)} is not an IP address`);
      // A power cut can leave a lease without its owner's id, and nothing releases that.
      const lease = join(directory, formatIp(ip));
      if ((await stat(lease).catch(ifMissing(undefined)))?.size === 0) await rm(lease);
      // The IPv4 range is the first of the CNI configuration.
      const cursor = join(directory, `last_reserved_ip.${ip.family === 4 ? 0 : 1}`);
      cursors.set(cursor, await readFile(cursor, 'utf8').catch(ifMissing(undefined)));
      await writeFile(cursor, formatIp({ ...ip, value: ip.value - 1n }));
    }
    return await create();
  } finally {
    // Allocation goes on where it was, so that recently released addresses are reused last.
    for (const [cursor, last] of cursors) if (last !== undefined) await writeFile(cursor, last);
  }
}
