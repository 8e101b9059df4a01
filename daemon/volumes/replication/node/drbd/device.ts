// Drives the DRBD device of one copy. It decides nothing: the arbiter says which step is safe.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readFile } from 'node:fs/promises';
import { createServer, isIPv6 } from 'node:net';
import { argv } from '../../../../lib/argv.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import { pollUntil } from '../../../../lib/retry.ts';
import { hasPeer } from '../../rules/device-state.ts';
import type { Addresses } from './addresses.ts';
import { type DiskQueue, readDiskQueues } from './disk-queues.ts';
import { guardPort, releasePort } from './firewall.ts';
import { registerWithHelper, unregisterFromHelper } from './host-helper.ts';
import { growLoopDevices, releaseLoopDevices, withLoopDevice } from './loop-device.ts';
import { type CopyFiles, diskOf, reserveMetadata, trimMetadata } from './metadata-file.ts';
import { loadModule } from './module.ts';
import { diskOptions, netOptions } from './options.ts';
import { drbdsetup, programPath, runTethered } from './programs.ts';
import { type DeviceStatus, listCopies, readStatus, resourceName } from './status.ts';

export interface Connection {
  readonly addresses: Addresses;
  readonly port: number;
  /** At most 63 characters. */
  readonly secret: string;
  /** If both copies have changed, this one gives way. */
  readonly discardsOwnData: boolean;
}

/** Far above the minors of administrators and of LINSTOR. The kernel's end at 2^20. */
const minors = { first: 500_000, count: 500_000 };

/** For `drbdmeta set-gi`, which leaves the empty fields as they are. Unlike `invalidate`, it keeps a copy usable. */
const fullSyncFlag = '::::::::1';

const diskIdleWait = { intervalMs: 100, timeoutMs: 5000 };

const endpoint = (address: string, port: number): string =>
  isIPv6(address) ? `ipv6:[${address}]:${port}` : `ipv4:${address}:${port}`;

/** If the kernel cannot listen, it falls back to `StandAlone`, and tells only its log why. */
async function requireFreePort(host: string, port: number): Promise<void> {
  const server = createServer((socket) => socket.destroy()).listen({ host, port });
  try {
    await once(server, 'listening');
  } catch (error) {
    throw new Error(`DRBD cannot use the volume's port: ${errorMessage(error)}`);
  } finally {
    server.close();
  }
}

/** Every method can be repeated after a kill. Those that change something must not overlap. */
export class DrbdDevice {
  readonly #copyId: string;
  readonly #resource: string;
  readonly #signal: AbortSignal | undefined;
  #knownMinor: number | undefined;

  constructor(copyId: string, signal?: AbortSignal) {
    this.#copyId = copyId;
    this.#resource = resourceName(copyId);
    this.#signal = signal;
  }

  /** Undefined while the kernel has no device. Once the device is known, this starts no program. */
  async status(): Promise<DeviceStatus | undefined> {
    const minor = await this.#findMinor();
    return minor === undefined ? undefined : readStatus(minor);
  }

  diskQueues(): DiskQueue[] {
    return readDiskQueues(this.#copyId);
  }

  async path(): Promise<string> {
    return `/dev/drbd${await this.#minor()}`;
  }

  async sizeBytes(): Promise<number> {
    return Number(await readFile(`/sys/block/drbd${await this.#minor()}/size`, 'utf8')) * 512;
  }

  /** Replaces any earlier metadata, and leaves the data as it is. The disk is then `Inconsistent`. */
  async createMetadata(files: CopyFiles): Promise<void> {
    const disk = diskOf(files.metadataFile, this.#signal);
    await disk.appendFile(files.metadataFile, '', { mode: 0o600 });
    await reserveMetadata(files, this.#signal);
    await withLoopDevice(files.metadataFile, this.#signal, (device) => this.#drbdmeta(device, 'create-md'));
    await disk.sync(files.metadataFile);
  }

  /**
   * Leaves the device `Secondary` and `StandAlone`. An attach that was interrupted leaves it `Diskless`.
   * With `comparesAllBlocks`, the next resync does not rely on the bitmaps of changed blocks.
   */
  async attach(files: CopyFiles, { comparesAllBlocks = false } = {}): Promise<void> {
    await loadModule(this.#signal);
    const minor = (await this.#findMinor()) ?? (await this.#createDevice());
    if (readStatus(minor)?.state.disk !== 'Diskless') return;

    await trimMetadata(files.metadataFile, this.#signal);
    await withLoopDevice(files.metadataFile, this.#signal, async (metadata) => {
      // After a primary's crash, this marks the blocks that it may have been writing.
      await this.#drbdmeta(metadata, 'apply-al');
      if (comparesAllBlocks) await this.#drbdmeta(metadata, 'set-gi', fullSyncFlag);
      const attach = (data: string) =>
        this.#drbdsetup(argv`attach ${minor} ${data} ${metadata} flexible ${diskOptions}`);
      await withLoopDevice(files.dataFile, this.#signal, attach, { isWriteThrough: true });
    });
    if (await reserveMetadata(files, this.#signal)) await this.growDisk(files);
  }

  /** For a device that is `StandAlone`. It does not wait for the peer. */
  async connect({ addresses, port, secret, discardsOwnData }: Connection): Promise<void> {
    const minor = await this.#minor();
    if (readStatus(minor)?.state.connection !== 'StandAlone') return;
    // Before the guard, which would cut off a program that has the port.
    await requireFreePort(addresses.own, port);
    await guardPort(this.#resource, { ...addresses, port });
    registerWithHelper(this.#resource, minor);

    const ends = [endpoint(addresses.own, port), endpoint(addresses.peer, port)];
    const discard = discardsOwnData ? argv`--discard-my-data` : [];
    try {
      await this.#drbdsetup(argv`connect ${this.#resource} ${ends} ${netOptions} ${discard} --shared-secret=${secret}`);
    } catch (error) {
      throw new Error(errorMessage(error).replaceAll(secret, '<secret>'));
    }
  }

  /** Whether the device was told to connect elsewhere, as before a node's address changed or WireGuard was turned on. */
  async hasOtherEndpoints({ own, peer }: Addresses, port: number): Promise<boolean> {
    const ends = await this.#endpoints();
    return ends.length > 0 && ends.join() !== [endpoint(own, port), endpoint(peer, port)].join();
  }

  /** Always by force: after an orderly goodbye, the primary would go on alone without the arbiter. */
  async disconnect(): Promise<void> {
    const ends = await this.#endpoints();
    if (ends.length > 0) await this.#drbdsetup(argv`disconnect ${ends} --force`);
  }

  /** Keeps the connection, but makes DRBD's own next attempt fail, by a secret that the peer does not have. */
  async preventReconnection(): Promise<void> {
    const ends = await this.#endpoints();
    if (ends.length > 0)
      await this.#drbdsetup(argv`net-options ${ends} --shared-secret=${randomBytes(16).toString('hex')}`);
  }

  /** Without its peer, a device becomes the primary only by force, whatever the state of its disk. */
  async promote({ force }: { readonly force: boolean }): Promise<void> {
    await this.#drbdsetup(argv`primary ${await this.#minor()} ${force ? argv`--force` : []}`);
  }

  /** Fails while the device is mounted. */
  async demote(): Promise<void> {
    await this.#drbdsetup(argv`secondary ${await this.#minor()}`);
  }

  /** Acknowledges the suspended writes, and all later ones, without the peer. */
  async resumeWrites(): Promise<void> {
    await this.#drbdsetup(argv`resume-io ${await this.#minor()}`);
  }

  /**
   * Takes the peer and the disk from a primary, so that it can be unmounted without a write or a new generation of its
   * data. Writes that were suspended may end as a SUCCESS, so the volume's users must have been sent SIGKILL.
   */
  async failWrites(): Promise<void> {
    const status = await this.status();
    if (status?.state.role !== 'Primary') return;
    await this.disconnect();
    // The kernel panics if a disk completes a request that a forced detach has given up.
    const isDiskIdle = (): boolean => this.diskQueues().every(({ pending }) => pending === 0);
    if (!(await pollUntil(isDiskIdle, { ...diskIdleWait, signal: this.#signal })))
      throw new Error("the copy's disk still has requests to complete");
    await this.#drbdsetup(argv`detach ${await this.#minor()} --force`);
    await this.resumeWrites();
  }

  /** Fails while the device is mounted. `files` stay, but lose their loop devices. */
  async remove(files?: CopyFiles): Promise<void> {
    if ((await listCopies(this.#signal)).has(this.#copyId)) {
      await this.disconnect();
      if ((await this.status())?.state.isSuspended) await this.failWrites();
      // Before the device goes, because only the device leads a later attempt here.
      await releasePort(this.#resource);
      unregisterFromHelper(this.#resource);
      await this.#drbdsetup(argv`down ${this.#resource}`);
    }
    if (files === undefined) return;
    for (const file of [files.metadataFile, files.dataFile]) await releaseLoopDevices(file, this.#signal);
  }

  /** Each node calls this after its data file has grown. The primary refuses a peer that is smaller than the volume. */
  async growDisk(files: CopyFiles): Promise<void> {
    await reserveMetadata(files, this.#signal);
    for (const file of [files.metadataFile, files.dataFile]) await growLoopDevices(file, this.#signal);

    // Until a resize, the kernel would offer its peer only as much as the old bitmap covers.
    const state = (await this.status())?.state;
    if (state?.role === 'Secondary' && state.disk !== 'Diskless' && !hasPeer(state))
      await this.#drbdsetup(argv`resize ${await this.#minor()}`);
  }

  /**
   * Grows the primary to the smaller of the two disks, or without a peer to its own. It fails during a resync or a
   * comparison. The new space is zeros on both disks, so no resync follows. `sizeBytes` changes when the peer has answered.
   */
  async grow(): Promise<void> {
    const state = (await this.status())?.state;
    const isAlone = state?.connection === 'StandAlone' && !state.isSuspended;
    if (!isAlone && state?.connection !== 'Connected') throw new Error('the volume grows once its copies are in sync');
    const option = isAlone ? argv`--assume-peer-has-space` : argv`--assume-clean`;
    await this.#drbdsetup(argv`resize ${await this.#minor()} ${option}`);
  }

  /** Starts to compare the connected copies. What differs is added to `outOfSyncBytes`. */
  async verify(): Promise<void> {
    await this.#drbdsetup(argv`verify ${await this.#minor()} --start=0`);
  }

  /** This node's and the peer's, or none for a device that is `StandAlone`. */
  async #endpoints(): Promise<string[]> {
    const configuration = await this.#drbdsetup(argv`show ${this.#resource}`);
    return ['_this_host', '_remote_host'].flatMap((section) => {
      const address = new RegExp(`${section} \\{\\s*address\\s+(ipv[46]) (\\S+);`).exec(configuration);
      return address === null ? [] : [`${address[1]}:${address[2]}`];
    });
  }

  async #findMinor(): Promise<number | undefined> {
    if (this.#knownMinor === undefined || readStatus(this.#knownMinor) === undefined)
      this.#knownMinor = (await listCopies(this.#signal)).get(this.#copyId);
    return this.#knownMinor;
  }

  async #minor(): Promise<number> {
    const minor = await this.#findMinor();
    if (minor === undefined) throw new Error(`the kernel has no DRBD device for ${this.#resource}`);
    return minor;
  }

  /** The search begins at a minor of the copy's own, so that a path is not soon reused for another volume. */
  #freeMinor(): number {
    let minor = minors.first + (Number.parseInt(this.#copyId, 16) % minors.count);
    while (readStatus(minor) !== undefined) minor++;
    return minor;
  }

  async #createDevice(): Promise<number> {
    // drbdsetup keeps its locks in /var/lock, which is usually a link. A container may lack both directories.
    for (const directory of ['/run/lock', '/var/lock']) await mkdir(directory, { recursive: true });
    await this.#drbdsetup(argv`new-resource ${this.#resource}`);
    await this.#drbdsetup(argv`new-minor ${this.#resource} ${this.#freeMinor()} 0`);
    return this.#minor();
  }

  /** The dash stands for the minor, about which drbdmeta would ask the drbdsetup of DRBD 9. */
  #drbdmeta(device: string, ...command: readonly string[]): Promise<string> {
    return runTethered(programPath('drbdmeta'), argv`--force - v08 ${device} flex-external ${command}`, this.#signal);
  }

  #drbdsetup(args: readonly string[]): Promise<string> {
    return drbdsetup(args, this.#signal);
  }
}
