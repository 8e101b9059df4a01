// The kernel runs one helper for all resources, which is the host's drbdadm if it has one. drbdadm fails for a resource
// that it does not know, and the kernel then refuses each resync. Ganeti and Piraeus turn the helper off, which would
// take the handlers from the host's own resources. So each copy gets a configuration without handlers instead, where
// drbdadm looks for the file from which a minor was set up.
import { rmSync, symlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { replaceFile } from '../../../../lib/replace-file.ts';
import { runDirectory } from './programs.ts';

const configurationOf = (resource: string): string => join(runDirectory, `${resource}.res`);

export function registerWithHelper(resource: string, minor: number): void {
  // drbdadm demands a disk and an address, and uses neither as a helper.
  const host = `device minor ${minor}; disk /dev/null; meta-disk internal; address 127.0.0.1:1;`;
  const text = `global { usage-count no; }\nresource ${resource} { on "${hostname()}" { ${host} } }\n`;
  replaceFile(configurationOf(resource), text, 0o600, { directoryMode: 0o700, sync: 'none' });
  for (const name of [`drbd-minor-${minor}.conf`, `drbd-resource-${resource}.conf`]) {
    const link = join(runDirectory, name);
    rmSync(link, { force: true });
    symlinkSync(configurationOf(resource), link);
  }
}

/** `drbdsetup down` removes the links. */
export const unregisterFromHelper = (resource: string): void => rmSync(configurationOf(resource), { force: true });
