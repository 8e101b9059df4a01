import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDiskFull, writeSecretFile } from '../lib/replace-file.ts';
import { version } from '../lib/version.ts';

/**
 * Goes up by one with each change after which an older balsad would misread what is in the data directory. Format 2 is format 1
 * with keys for Secrets: a balsad without them would take those Secrets for deleted. Format 3 is on an external etcd: an older balsad
 * would begin an empty cluster.
 */
const newestFormat = 3;
/** The file that makes each format necessary, newest first. */
const formatFiles = [
  { format: 3, file: 'external-etcd.json' },
  { format: 2, file: 'pki/secrets-keys.json' },
];

/** Whether a balsad has marked this directory as its own. */
export function hasDataFormat(dataDir: string): boolean {
  const file = join(dataDir, 'format.json');
  return existsSync(file) && /^\{"format":\d+,"writtenBy":/.test(readFileSync(file, 'utf8'));
}

function readMark(file: string): { readonly format: number; readonly writtenBy?: string } {
  if (!existsSync(file)) return { format: 0 };
  const damaged = `${file} is damaged: remove it, unless a newer balsad than ${version} has run here`;
  const text = readFileSync(file, 'utf8');
  let mark: { format: number } | null;
  try {
    mark = JSON.parse(text);
  } catch (cause) {
    throw new Error(damaged, { cause });
  }
  if (mark === null || !Number.isInteger(mark.format)) throw new Error(damaged);
  return mark;
}

/** The version of the last balsad that has started here. */
export const lastVersionIn = (dataDir: string): string | undefined => readMark(join(dataDir, 'format.json')).writtenBy;

/** Whether the format says that a cluster with an embedded store has encrypted its Secrets here. */
export const hasHadSecretsKeys = (dataDir: string): boolean => readMark(join(dataDir, 'format.json')).format === 2;

/**
 * Marks the data directory with the oldest format that can hold what is in it. Throws when a newer balsad has written it, before
 * anything is touched: what that version did cannot be known here.
 */
export function claimDataFormat(dataDir: string): void {
  const file = join(dataDir, 'format.json');
  const needed = formatFiles.find(({ file }) => existsSync(join(dataDir, file)))?.format ?? 1;
  const { format, writtenBy } = readMark(file);
  if (format > newestFormat)
    throw new Error(
      `${dataDir} was written by balsad ${writtenBy} in format ${format}, and this one, ${version}, knows formats up to ${newestFormat}: install ${writtenBy} or a newer one`,
    );
  if (format >= needed && writtenBy === version) return;
  try {
    writeSecretFile(file, `${JSON.stringify({ format: Math.max(format, needed), writtenBy: version })}\n`);
  } catch (error) {
    // Only the version's name is out of date, which must not keep a node with a full disk from starting.
    if (format < needed || !isDiskFull(error)) throw error;
  }
}
