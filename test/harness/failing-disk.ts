import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { unmountBelow } from './namespace.ts';
import { makeFileSystem, mountFileSystem } from './volumes.ts';

const run = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: 'utf8' }).trim();

export type DiskFault = 'read-only' | 'slow' | 'hung' | 'full';

/** An ext4 of its own at `directory`, until the test ends. */
export class FailingDisk {
  readonly directory: string;
  readonly #image: string;
  #recover = (): unknown => undefined;

  constructor(t: { teardown(handler: () => void): void }, directory: string, sizeMiB = 256) {
    // The kernel does not throttle a journal, so `slow` throttles the disk below this one.
    const scratch = mountFileSystem(t, 'ext4', 2 * sizeMiB);
    this.directory = directory;
    this.#image = join(scratch, 'image');
    t.teardown(() => {
      this.recover();
      unmountBelow(directory, { includesRoot: true });
    });
    makeFileSystem(this.#image, 'ext4', sizeMiB);
    mkdirSync(directory, { recursive: true });
    this.remount();
  }

  /** The only end of `read-only`. Nothing may use the disk. */
  remount(): void {
    unmountBelow(this.directory, { includesRoot: true });
    // Another mount namespace may keep the old file's device, and with it the error.
    run('cp', '--sparse=always', this.#image, `${this.#image}.new`);
    renameSync(`${this.#image}.new`, this.#image);
    run('mount', '-o', 'loop,errors=remount-ro', this.#image, this.directory);
  }

  /** `slow` needs cgroup v1. */
  fail(fault: DiskFault): void {
    const { directory } = this;
    const source = run('findmnt', '-no', 'SOURCE', directory);
    const device = run('findmnt', '-no', 'MAJ:MIN', '--target', this.#image);
    const limitBytesPerSecond = (bytes: number) => () =>
      writeFileSync('/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device', `${device} ${bytes}`);
    const filler = join(directory, 'filler');
    const [begin, end] = {
      'read-only': [() => writeFileSync(`/sys/fs/ext4/${basename(source)}/trigger_fs_error`, 'test'), () => {}],
      // A test write of one block must take clearly more than a second.
      slow: [limitBytesPerSecond(2048), limitBytesPerSecond(0)],
      hung: [() => run('fsfreeze', '-f', directory), () => run('fsfreeze', '-u', directory)],
      full: [() => spawnSync('fallocate', ['-l', '1G', filler]), () => rmSync(filler)],
    }[fault];
    begin();
    this.#recover = end;
  }

  recover(): void {
    this.#recover();
    this.#recover = () => {};
  }
}
