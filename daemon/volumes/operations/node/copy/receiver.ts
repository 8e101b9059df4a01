// The writing end of a pass: it compares the sender's listing with the copy, and then is rsync's client.
import { once } from 'node:events';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { relay } from '../../../../lib/bulk-chunks.ts';
import type { CopyPass, PassResult } from '../../rules/copy-pass.ts';
import { checkRsync, Interrupted, printable, rsyncExits, runCopyProgram, shell, succeeded } from './copy-program.ts';
import { endOfListing, fields, printRecord } from './listing.ts';
import * as scripts from './staged-copy.ts';

export interface Receiver {
  readonly stream: Duplex;
  /** The directory that receives the copy. */
  readonly path: string;
  /** A directory for the listings, which lasts as long as the copy. */
  readonly lists: string;
  readonly signal: AbortSignal;
  onData(bytes: number): void;
}

export type StagedCopy = Pick<Receiver, 'path' | 'lists' | 'signal'>;

/** Where a pass gets its files from: a stream, or a directory of this node. */
export interface PassSource {
  storeListing(): Promise<void>;
  /** Returns how long rsync ran. `tolerated` are exit codes. */
  transfer(scope: 'all' | 'some', tolerated: readonly number[]): Promise<number>;
  skipTransfer?(): void;
}

/**
 * rsync writes in place, so that an interrupted file is resumed, and a changed one needs no extra space and only its
 * changed blocks written.
 */
export const commonOptions = [
  ...['--links', '--perms', '--times', '--owner', '--group', '--numeric-ids', '--devices', '--specials'],
  ...['--hard-links', '--sparse', '--inplace', '--force', '--modify-window=-1'],
];
export const scopes = {
  bulk: ['--recursive', '--delete'],
  all: ['--recursive', '--checksum', '--acls', '--xattrs'],
  some: ['--from0', '--ignore-missing-args', '--ignore-times', '--acls', '--xattrs'],
};

/** Takes the place of ssh: it sends its arguments as a line, and joins rsync to descriptor 3. */
const remoteShell = `sh -c 'echo "$*" >&3; exec 4<&0; cat <&4 >&3 & exec cat <&3' sh`;

/**
 * rsync refuses absolute names and `..`, and this mount keeps it from following a link or opening a device that the sender has made.
 * RSYNC_OLD_ARGS turns off a check of the received names against the requested ones, which takes quadratic time.
 */
export const confined = `mount -n -o bind "$1" "$1"
mount -n -o remount,bind,nodev,nosuid,noexec,nosymfollow none "$1"
cd "$1"
shift
RSYNC_OLD_ARGS=1 exec rsync "$@"`;

/** Runs a script of staged-copy.ts, and returns its output. */
export async function run({ path, lists, signal }: StagedCopy, script: string, ...args: string[]): Promise<string> {
  const exit = await runCopyProgram(shell(script, path, lists, ...args), signal);
  return printable(succeeded('cannot compare the files', exit));
}

/** The sender is silent after its listing, until it is answered. */
async function receiveListing({ stream, path, lists, signal }: Receiver): Promise<void> {
  const forward = async (socket: Duplex): Promise<void> => {
    let tail: Buffer = Buffer.alloc(0);
    for await (const chunk of stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      const bytes = Buffer.concat([tail, chunk]);
      tail = bytes.subarray(-endOfListing.length);
      const isTaken = socket.write(bytes.subarray(0, -endOfListing.length));
      if (tail.equals(endOfListing)) return void socket.resume().end('\0');
      if (!isTaken) await once(socket, 'drain', { signal });
    }
    throw new Interrupted('the connection has ended');
  };
  const exit = await runCopyProgram(shell(scripts.storeListing, path, lists), signal, forward);
  succeeded('cannot store the list of files', exit);
}

/** Returns how long rsync ran. */
async function transfer(
  receiver: Receiver,
  { compresses }: CopyPass,
  scope: keyof typeof scopes,
  tolerated: readonly number[],
): Promise<number> {
  const { stream, path, lists, signal, onData } = receiver;
  const names = scope === 'some' ? [`--files-from=${join(lists, 'now/names')}`] : [];
  const options = [...commonOptions, ...scopes[scope], ...(compresses ? ['--compress'] : [])];
  const args = [...options, ...names, '--blocking-io', '-e', remoteShell, 'source:./', './'];
  const began = performance.now();
  const exit = await runCopyProgram(
    ['unshare', '-m', '--propagation', 'slave', ...shell(confined, path, ...args)],
    signal,
    (socket) => {
      void relay(stream, socket, onData).then(() => socket.end());
      void relay(socket, stream);
    },
  );
  checkRsync(exit, tolerated);
  return performance.now() - began;
}

async function receiveBulk(receiver: Receiver, pass: CopyPass): Promise<PassResult> {
  if ((await run(receiver, scripts.hasCompared)) === '')
    return { transferMs: await transfer(receiver, pass, 'bulk', [rsyncExits.vanished, rsyncExits.partial]) };
  receiver.stream.write('\n');
  return { transferMs: 0 };
}

/** Whether the entries that the pass has copied are as in the source. The others were so after an earlier pass. */
async function isEqual(copy: StagedCopy, { isRepeated }: CopyPass): Promise<boolean> {
  const field = isRepeated ? fields.essentials : fields.attributes;
  const difference = await run(copy, scripts.findDifference, String(field), printRecord);
  if (difference !== '' && isRepeated)
    throw new Error(
      `the file system does not keep the type, mode, owner or size of a file, which became: ${difference}`,
    );
  return difference === '';
}

/** Runs a `Live` or `Last` pass. */
export async function copyDifferences(copy: StagedCopy, source: PassSource, pass: CopyPass): Promise<PassResult> {
  const { kind, comparesAll, closes } = pass;
  await run(copy, scripts.begin);
  const listings = await Promise.allSettled([source.storeListing(), run(copy, scripts.listStaged)]);
  for (const listing of listings) if (listing.status === 'rejected') throw listing.reason;

  const scope = await run(copy, scripts.plan, comparesAll ? 'all' : '');
  const tolerated = kind === 'Live' ? [rsyncExits.vanished] : [];
  if (scope === 'none') source.skipTransfer?.();
  const transferMs = scope === 'none' ? 0 : await source.transfer(scope === 'all' ? 'all' : 'some', tolerated);

  const differs = kind === 'Last' && scope !== 'none' && !(await isEqual(copy, pass));
  await run(copy, differs || (!closes && scope !== 'none') ? scripts.record : scripts.end);
  return { transferMs, differs };
}

export function receivePass(receiver: Receiver, pass: CopyPass): Promise<PassResult> {
  if (pass.kind === 'Bulk') return receiveBulk(receiver, pass);
  const source: PassSource = {
    storeListing: () => receiveListing(receiver),
    transfer: (scope, tolerated) => transfer(receiver, pass, scope, tolerated),
    skipTransfer: () => void receiver.stream.write('\n'),
  };
  return copyDifferences(receiver, source, pass);
}
