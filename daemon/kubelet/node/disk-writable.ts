import { closeSync, constants, existsSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { own } from '../../lib/own-keys.ts';

/** Other errors say nothing of the disk's health: the directory may not exist yet, and a full disk is DiskPressure. */
const faults: Readonly<Record<string, string>> = {
  EROFS: 'is read-only',
  EIO: 'fails with I/O errors',
};

/**
 * Says so if the disk of `directory` takes no writes. It opens an empty file for writing, which does not wear the disk.
 * `access` would not do: since Linux 6.15, ext4 stays mounted read-write after an error has made it read-only.
 */
export function diskFault(directory: string): string | undefined {
  const file = join(directory, 'write-check');
  try {
    // O_CREAT waits for a frozen file system, even if the file exists.
    closeSync(openSync(file, constants.O_WRONLY | (existsSync(file) ? 0 : constants.O_CREAT), 0o600));
    return undefined;
  } catch (error) {
    const fault = own(faults, (error as NodeJS.ErrnoException).code ?? '');
    return fault && `the file system of ${directory} ${fault}`;
  }
}
