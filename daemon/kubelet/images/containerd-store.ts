// containerd's snapshots and blobs, which CRI does not show.
import { randomUUID } from 'node:crypto';
import { existsSync, statfsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { type ProgramError, runProgram } from '../../lib/run-program.ts';
import { measureDirectories } from '../node/disk-usage.ts';

export interface Snapshot {
  /** A layer's chain id, a container's id, or the directory of an image volume. */
  readonly key: string;
  readonly parent: string | undefined;
  readonly isLayer: boolean;
}

/** Of the temporary snapshots by which `shrunkenLayers` finds the layers' directories. */
export const checkPrefix = 'balsa-check-';

const EXT4_SUPER_MAGIC = 0xef53;
const slowDiskTimeoutMs = 600_000;
const rowsOf = (table: string): string[][] =>
  table
    .trim()
    .split('\n')
    .slice(1)
    .map((line) => line.trim().split(/\s+/));

export class ContainerdStore {
  readonly #socket: string;
  readonly #directory: string;
  readonly #snapshotter: string;
  readonly #signal: AbortSignal | undefined;

  /** `directory` is the snapshotter's, which CRI reports as the image file system. */
  constructor(socket: string, directory: string, signal?: AbortSignal) {
    this.#socket = socket;
    this.#directory = directory;
    this.#snapshotter = /^io\.containerd\.snapshotter\.v1\.(.+)/.exec(basename(directory))?.[1] ?? '';
    this.#signal = signal;
  }

  async snapshots(): Promise<Snapshot[]> {
    // By column, because a key may have spaces and a parent may be empty.
    const [header = '', ...lines] = (await this.#ctr('snapshots', 'list')).trim().split('\n');
    const [parentAt, kindAt] = [header.indexOf('PARENT'), header.indexOf('KIND')];
    return lines.map((line) => ({
      key: line.slice(0, parentAt).trim(),
      parent: line.slice(parentAt, kindAt).trim() || undefined,
      isLayer: line.slice(kindAt).trim() === 'Committed',
    }));
  }

  async removeSnapshot(key: string): Promise<void> {
    await this.#ctr('snapshots', 'rm', key).catch((error: ProgramError) => {
      if (!/does not exist|not found/.test(error.message)) throw error;
    });
  }

  /** The layers that take less space than containerd measured when it unpacked them. A chain is a layer and all its parents. */
  async shrunkenLayers(chains: readonly (readonly string[])[]): Promise<string[]> {
    if (chains.length === 0 || !this.#snapshotter.endsWith('overlayfs') || !existsSync(this.#directory)) return [];
    const usage = rowsOf(await this.#ctr('snapshots', 'usage', '-b', ...new Set(chains.flat())));
    // Other file systems give back space that they have reserved ahead of a write.
    const share = statfsSync(this.#directory).type === EXT4_SUPER_MAGIC ? 1 : 0.5;
    const recorded = new Map(usage.map(([key, bytes]) => [key, Number(bytes) * share]));
    const shrunken: string[] = [];
    for (const chain of chains) {
      const check = `${checkPrefix}${randomUUID()}`;
      // Not a view: containerd may collect one at once, and then refuses to remove its parent.
      const output = await this.#ctr('snapshots', 'prepare', '--mounts', check, chain[0]!);
      try {
        const [mount] = JSON.parse(output) as { Options: string[] }[];
        const lower = mount?.Options.find((option) => option.startsWith('lowerdir='));
        const paths = lower?.slice('lowerdir='.length).split(':') ?? [];
        const { sizes } = await measureDirectories(paths, 'bytes');
        shrunken.push(
          ...chain.filter((key, i) => i < paths.length && (sizes.get(paths[i]!) ?? 0) < (recorded.get(key) ?? 0)),
        );
      } finally {
        await this.removeSnapshot(check);
      }
    }
    return shrunken;
  }

  /** Removes the records of blobs whose file is gone: containerd would never fetch those again. */
  async removeLostBlobs(): Promise<void> {
    const content = join(dirname(this.#directory), 'io.containerd.content.v1.content');
    if (!existsSync(content)) return;
    const digests = (await this.#ctr('content', 'list', '--quiet')).match(/\S+/g) ?? [];
    const lost = digests.filter((digest) => !existsSync(join(content, 'blobs', digest.replace(':', '/'))));
    if (lost.length > 0) await this.#ctr('content', 'rm', ...lost);
  }

  /** Unpacks the images that lack layers. One that lacks blobs too is removed, so that it is pulled again; returns those names. */
  async unpackImages(): Promise<string[]> {
    // An unknown snapshotter may fetch layers on demand, and its images would all look incomplete.
    if (this.#snapshotter === '') return [];
    const table = await this.#ctr('images', 'check').catch((error: ProgramError) => {
      // It fails, after its table, for an image without a manifest.
      if (error.exitCode === undefined || error.stdout === '') throw error;
      return error.stdout;
    });
    const packed = rowsOf(table).filter((row) => row.at(-1) === 'false');
    const withStatus = (status: string): string[][] => packed.filter((row) => row[3] === status);
    const lost = withStatus('incomplete').map((row) => row[0]!);
    if (lost.length > 0) await this.#ctr('images', 'rm', ...lost);
    for (const digest of new Set(withStatus('complete').map((row) => row[2]!)))
      await this.#ctr('snapshots', 'unpack', digest);
    return lost;
  }

  /** Writes the layers to disk. A containerd in another mount namespace has them where this process cannot name them. */
  async sync(): Promise<void> {
    const args = existsSync(this.#directory) ? ['-f', this.#directory] : [];
    await runProgram('sync', args, { timeoutMs: slowDiskTimeoutMs, signal: this.#signal });
  }

  async #ctr(...args: string[]): Promise<string> {
    const env = { ...process.env, CONTAINERD_SNAPSHOTTER: this.#snapshotter };
    const options = { env, timeoutMs: slowDiskTimeoutMs, signal: this.#signal };
    return (await runProgram('ctr', ['--namespace', 'k8s.io', '--address', this.#socket, ...args], options)).stdout;
  }
}
