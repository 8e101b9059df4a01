// Opens a member's database and identity. Only a first start creates them: later, a missing file means damage.
import { join } from 'node:path';
import type { Logger } from '../../lib/logger.ts';
import { recoveryAdvice, StoreDamagedError } from './failure.ts';
import { type Identity, identityFileOf, loadIdentity, saveIdentity } from './identity.ts';
import { type NativeStore, openStore } from './native.ts';

export interface MemberOptions {
  readonly dataDir: string;
  /** This member has run before, so its store is never created. */
  readonly mustExist?: boolean;
  readonly quotaBytes?: number;
  readonly logger: Logger;
}

export interface OpenMember {
  readonly native: NativeStore;
  readonly identity: Identity;
}

function open({ dataDir, mustExist, quotaBytes, logger }: MemberOptions, newIdentity: () => Identity): OpenMember {
  const known = loadIdentity(dataDir, logger);
  const identity = known ?? newIdentity();
  // The identity is saved after the database is created, so it proves that there was one.
  const create = known === undefined && mustExist !== true;
  const native = openStore(join(dataDir, 'db'), { create, ...(quotaBytes !== undefined && { quotaBytes }) });
  try {
    const file = identityFileOf(dataDir);
    if (known === undefined && native.logState().lastIndex > 0) throw new StoreDamagedError(`${file} is missing`);
    if (saveIdentity(dataDir, identity) && known !== undefined)
      logger.warn(`${file} was missing or changed, and is restored from its copy: check the disk`);
    native.setIdentity(identity.clusterId, BigInt(identity.memberId));
    return { native, identity };
  } catch (error) {
    native.close();
    throw error;
  }
}

/** `newIdentity` is for the first start. The error for a damaged store says how to recover. */
export function openMember(options: MemberOptions, newIdentity: () => Identity): OpenMember {
  try {
    return open(options, newIdentity);
  } catch (error) {
    throw error instanceof StoreDamagedError ? new StoreDamagedError(`${error.message}: ${recoveryAdvice}`) : error;
  }
}
