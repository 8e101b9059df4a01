import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { unmountBelow } from './namespace.ts';
import { makeFileSystem, mountFileSystem } from './volumes.ts';

const run = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: 'utf8' }).trim();

const slowDiskScript = join(import.meta.dirname, 'slow-disk.py');

export type DiskFault = 'read-only' | 'slow' | 'hung' | 'full';

/** An ext4 of its own at `directory`, until the test ends. */
export class FailingDisk {
  readonly directory: string;
  readonly #image: string;
  #recover = (): unknown => undefined;

  constructor(t: { teardown(handler: () => void): void }, directory: string, sizeMiB = 256) {
    // `slow` holds up the file system below this one. A cgroup's throttle would not reach the journal.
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

  fail(fault: DiskFault): void {
    const { directory } = this;
    const source = run('findmnt', '-no', 'SOURCE', directory);
    let delayer: ChildProcess | undefined;
    const delayWrites = (): void => {
      const args = [slowDiskScript, dirname(this.#image), basename(source)];
      delayer = spawn('python3', args, { stdio: ['pipe', 'ignore', 'inherit'] });
    };
    const filler = join(directory, 'filler');
    const [begin, end] = {
      'read-only': [() => writeFileSync(`/sys/fs/ext4/${basename(source)}/trigger_fs_error`, 'test'), () => {}],
      slow: [delayWrites, () => delayer?.stdin?.destroy()],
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
