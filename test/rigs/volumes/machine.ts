import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { killProcesses } from '../../harness/commands.ts';
import { Disk } from '../../harness/disk.ts';
import { cutPower } from '../../harness/reboot.ts';
import type { TestNode } from '../../harness/test-node.ts';
import type { FileSystemType } from '../../harness/volumes.ts';

export const timeoutMs = 300_000;

/** The loop devices whose files are below a directory. */
export function loopDevicesBelow(directory: string): { name: string; file: string }[] {
  const { loopdevices } = JSON.parse(execFileSync('losetup', ['--json', '--list'], { encoding: 'utf8' }));
  return loopdevices
    .map((device) => ({ name: device.name, file: device['back-file'] ?? '' }))
    .filter(({ file }) => file.startsWith(`${directory}/`));
}

/** A node with two disks, so that syncing its data directory does nothing for its volumes. */
export class Machine {
  readonly node: TestNode;
  readonly name: string;
  readonly volumesDirectory: string;
  readonly volumesDisk: Disk;
  readonly #disks: readonly { readonly disk: Disk; readonly image: string }[];

  constructor(node: TestNode, scratch: string, fileSystem: FileSystemType) {
    this.node = node;
    this.name = node.name;
    this.volumesDirectory = join(node.dataDir, 'local-path');
    const diskFor = (name: string, directory: string, type: FileSystemType) => {
      const own = join(scratch, `${node.name}-${name}`);
      mkdirSync(own);
      return { disk: new Disk(own, [directory], type), image: join(own, 'cut.img') };
    };
    this.#disks = [diskFor('data', node.dataDir, 'ext4'), diskFor('volumes', this.volumesDirectory, fileSystem)];
    this.volumesDisk = this.#disks[1].disk;
  }

  mountEmptyDisks(): void {
    for (const { disk } of this.#disks) disk.mount();
  }

  sync(): void {
    for (const { disk } of this.#disks) disk.sync();
  }

  /** Stops all its processes where they are, and returns them. */
  pause(): number[] {
    const stopped = new Set<number>();
    for (let before = -1; before !== stopped.size;) {
      before = stopped.size;
      for (const pid of this.node.ownProcesses()) stopped.add(pid);
      killProcesses([...stopped], 'SIGSTOP');
    }
    return [...stopped];
  }

  /** Afterwards the disks have what had reached them, and nothing of the page cache. */
  async cutPower(commitsJournals: boolean): Promise<void> {
    const paused = this.pause();
    for (const { disk, image } of this.#disks) {
      if (commitsJournals) disk.commitJournal();
      disk.copyTo(image);
    }
    await this.switchOff();
    // A stopped child of balsad does not notice its parent's end.
    killProcesses(paused);
    for (const { disk, image } of this.#disks) {
      disk.mount(image);
      rmSync(image);
    }
  }

  async switchOff(): Promise<void> {
    await this.node.kill();
    // A device that is in use goes with its last user.
    for (const { name } of loopDevicesBelow(this.node.directory)) execFileSync('losetup', ['--detach', name]);
    await cutPower(this.node);
    for (const { disk } of this.#disks.toReversed()) disk.unmount();
  }

  async boot(...flags: string[]): Promise<void> {
    await this.node.start(timeoutMs, flags);
  }
}
