// Opens a member's database and identity. Only a first start creates them: later, a missing file means damage.
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { recoveryAdvice, StoreDamagedError } from './failure.ts';
import { type Identity, identityFileOf, loadIdentity, saveIdentity } from './identity.ts';
import { type NativeStore, openStore } from './native.ts';
import { readPosition } from './position-file.ts';

export interface MemberOptions {
  readonly dataDir: string;
  /** If true, this member has run before, so a missing store is an error and is not created. */
  readonly mustExist?: boolean;
  readonly positionFile?: string;
  readonly quotaBytes?: number;
  readonly logger: Logger;
}

export interface OpenMember {
  readonly native: NativeStore;
  readonly identity: Identity;
}

/** Matches the C library's messages for EIO, ELOOP, EBADMSG and EUCLEAN. RocksDB passes on only the message, not the error code. */
const unreadable = /Input\/output error|Too many levels of symbolic links|Bad message|Structure needs cleaning/;

/** A copy of a running store may have read the write-ahead log before a write, and the sync mark after that write. */
function liveCopyAdvice({ dataDir, positionFile }: MemberOptions, { message }: Error): string {
  if (!message.includes('a write-ahead log has lost writes')) return '';
  const marks = [join(dataDir, 'db/state-*/synced'), positionFile ?? []].flat().join(' and ');
  return `. If this is a copy of the only server, made while it ran, remove ${marks} to go on without those writes`;
}

function refuseOlderCopy({ dataDir, positionFile }: MemberOptions, { native, identity }: OpenMember): void {
  const reached = positionFile === undefined ? undefined : readPosition(positionFile, identity);
  const { hardState } = native.logState();
  if (reached === undefined || (hardState.term >= reached.term && hardState.commit >= reached.commit)) return;
  throw new Error(
    `${join(dataDir, 'db')} is an older copy: it ends at entry ${hardState.commit} of term ${hardState.term}, and this server had ` +
      `confirmed entry ${reached.commit} of term ${reached.term}. Put the newer store back. Without it, run balsad rejoin <server> ` +
      `--token <token>. On the only server, run balsactl snapshot restore --replace <file>, or remove ${positionFile} to go on with this copy`,
  );
}

function open(options: MemberOptions, newIdentity: () => Identity): OpenMember {
  const { dataDir, mustExist, quotaBytes, logger } = options;
  const known = loadIdentity(dataDir, logger);
  const identity = known ?? newIdentity();
  // The identity file is saved after the database is created. So if that file exists, a missing database
  // was lost and must not be created again.
  const create = known === undefined && mustExist !== true;
  const native = openStore(join(dataDir, 'db'), { create, ...(quotaBytes !== undefined && { quotaBytes }) });
  try {
    const file = identityFileOf(dataDir);
    if (known === undefined && native.logState().lastIndex > 0) throw new StoreDamagedError(`${file} is missing`);
    refuseOlderCopy(options, { native, identity });
    if (saveIdentity(dataDir, identity) && known !== undefined)
      logger.warn(`${file} was missing or changed, and is restored from its copy: check the disk`);
    native.setIdentity(identity.clusterId, BigInt(identity.memberId));
    return { native, identity };
  } catch (error) {
    native.close();
    throw error;
  }
}

/**
 * Opens the member's database. `newIdentity` is called only if no identity is saved yet. The error for a
 * damaged store says how to recover.
 */
export function openMember(options: MemberOptions, newIdentity: () => Identity): OpenMember {
  try {
    return open(options, newIdentity);
  } catch (error) {
    if (error instanceof StoreDamagedError)
      throw new StoreDamagedError(`${error.message}: ${recoveryAdvice}${liveCopyAdvice(options, error)}`);
    if (!unreadable.test(errorMessage(error))) throw error;
    throw new StoreDamagedError(
      `${errorMessage(error)}: unmount its file system and repair it with fsck. Failing that, ${recoveryAdvice}`,
    );
  }
}
