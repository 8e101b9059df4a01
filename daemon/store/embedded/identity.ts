import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { isDiskFull, replaceFile } from '../../lib/replace-file.ts';
import { StoreDamagedError } from './failure.ts';
import type { MemberRecord } from './raft-thread-protocol.ts';

/** This member's identity. It is chosen once, stored beside the data, and never replicated. */
export interface Identity {
  /** Below 2^52, so that it is exact as a number. */
  readonly memberId: number;
  readonly clusterId: bigint;
  /** The members this one's cluster began with, when it was one of them; needed until its log has begun. */
  readonly bootstrap?: readonly MemberRecord[];
  /** The members of the cluster it joined, by which it is reached until it has their records of itself. */
  readonly joined?: readonly MemberRecord[];
}

/** The id that members of a new cluster agree on for each of them, without talking to each other. */
export function deriveMemberId(name: string, peerUrls: readonly string[], token: string): number {
  const digest = createHash('sha256')
    .update([name, ...[...peerUrls].sort(), token].join('\0'))
    .digest();
  return Number(digest.readBigUInt64BE() >> 12n) || 1;
}

export function deriveClusterId(memberIds: readonly number[], token: string): bigint {
  const digest = createHash('sha256')
    .update([...[...memberIds].sort((a, b) => a - b), token].join('\0'))
    .digest();
  return digest.readBigUInt64BE() || 1n;
}

export function randomToken(): string {
  return randomBytes(16).toString('hex');
}

export const identityFileOf = (storeDir: string): string => join(storeDir, 'member.json');

/** Holds a line with the SHA-256 of `member.json`, and then its text. Nothing else has the cluster's id. */
const copyOf = (storeDir: string): string => join(storeDir, 'db/member-copy');

const withChecksum = (text: string): string => `${createHash('sha256').update(text).digest('hex')}\n${text}`;

const textOf = (identity: Identity): string =>
  `${JSON.stringify({ ...identity, clusterId: String(identity.clusterId) }, undefined, 2)}\n`;

function parseIdentity(text: string): Identity {
  const stored = JSON.parse(text) as Partial<Omit<Identity, 'clusterId'>> & { clusterId?: string };
  if (!Number.isSafeInteger(stored.memberId) || stored.clusterId === undefined) throw new Error('it names no member');
  return { ...stored, memberId: stored.memberId!, clusterId: BigInt(stored.clusterId) };
}

function readCopy(storeDir: string, logger: Logger): Identity | undefined {
  const file = copyOf(storeDir);
  if (!existsSync(file)) return undefined;
  try {
    const content = readFileSync(file, 'utf8');
    const text = content.slice(content.indexOf('\n') + 1);
    if (withChecksum(text) !== content) throw new Error('its checksum is wrong');
    return parseIdentity(text);
  } catch (err) {
    logger.warn({ err }, `${file} is damaged, and is written again: check the disk`);
    return undefined;
  }
}

/** Undefined if the store has no identity yet. Throws StoreDamagedError if neither the file nor its copy can be read. */
export function loadIdentity(storeDir: string, logger: Logger): Identity | undefined {
  const [file, copy] = [identityFileOf(storeDir), readCopy(storeDir, logger)];
  if (copy !== undefined || !existsSync(file)) return copy;
  try {
    return parseIdentity(readFileSync(file, 'utf8'));
  } catch (error) {
    throw new StoreDamagedError(`${file} is damaged (${errorMessage(error)})`);
  }
}

/** On disk, whole or not at all, when this returns. Returns whether `member.json` has changed. The database must exist. */
export function saveIdentity(storeDir: string, identity: Identity): boolean {
  const hasChanged = replaceFile(identityFileOf(storeDir), textOf(identity), 0o600);
  try {
    replaceFile(copyOf(storeDir), withChecksum(textOf(identity)), 0o600);
  } catch (error) {
    // A store that lacks the copy must start on a full disk too. The next start writes the copy.
    if (!isDiskFull(error)) throw error;
  }
  return hasChanged;
}
