// The user and group IDs that exist for this process. An unprivileged LXC container usually has 0 to 65535.
import { existsSync, readFileSync } from 'node:fs';

/** `end` is exclusive. */
export interface IdRange {
  readonly start: number;
  readonly end: number;
}

export type IdMaps = Readonly<Record<'uid' | 'gid', readonly IdRange[]>>;

const allIds: IdRange = { start: 0, end: 2 ** 32 - 1 };

/** Parses the format of /proc/self/uid_map. */
export const parseIdMap = (text: string): IdRange[] =>
  [...text.matchAll(/^ *(\d+) +\d+ +(\d+)$/gm)].map(([, start, count]) => ({
    start: Number(start),
    end: Number(start) + Number(count),
  }));

/** A kernel without user namespaces has no such file. */
const readIdMap = (file: string): IdRange[] => (existsSync(file) ? parseIdMap(readFileSync(file, 'utf8')) : [allIds]);

export const ownIdMaps = (): IdMaps => ({ uid: readIdMap('/proc/self/uid_map'), gid: readIdMap('/proc/self/gid_map') });

/** Whether this process is in a user namespace, where root has no power over the kernel as a whole. */
export const isInUserNamespace = ({ uid }: IdMaps = ownIdMaps()): boolean =>
  !uid.some(({ start, end }) => start === allIds.start && end === allIds.end);

/** Whether one range has all `count` IDs from `first`. */
export const hasIds = (ranges: readonly IdRange[], first: number, count = 1): boolean =>
  ranges.some(({ start, end }) => start <= first && first + count <= end);

export const formatIds = (ranges: readonly IdRange[]): string =>
  ranges.map(({ start, end }) => (end - start === 1 ? `${start}` : `${start}-${end - 1}`)).join(', ');
