// Whose files a volume has. When they go into the trash, the claim is gone, and often its namespace too. So the leader
// writes these facts to the PersistentVolume beforehand, and the node keeps them with the files.
//
// The record is signed. Otherwise a node could offer files of its own making as those of any deleted claim, and get the
// key of another volume's backups.
import { createHmac, timingSafeEqual } from 'node:crypto';
import { stableStringify } from '../../../apimachinery/hash.ts';

/** Annotation of a volume: its `ClaimRecord` with a `signature`, as JSON. */
export const claimRecordAnnotation = 'balsa.io/claim-record';

export interface ClaimRecord {
  readonly volume: string;
  /** The nodes that have the volume, or a copy of it. */
  readonly nodes: readonly string[];
  readonly namespace: string;
  readonly namespaceUid: string;
  readonly claim: string;
  readonly claimUid: string;
  /** See `encodeClaimMetadata`. */
  readonly claimMetadata?: string | undefined;
  readonly optsOutOfBackups?: true | undefined;
}

function signatureOf(secret: string, record: ClaimRecord): string {
  const text = stableStringify(JSON.parse(JSON.stringify(record)));
  return createHmac('sha256', secret).update(`balsa claim record ${text}`).digest('base64url');
}

/** All servers know `secret`, and no agent does. */
export const signClaimRecord = (secret: string, record: ClaimRecord): string =>
  JSON.stringify({ ...record, signature: signatureOf(secret, record) });

/** Returns undefined if the text is absent or damaged, or if no server has signed it. */
export function verifyClaimRecord(secret: string, text: string | undefined): ClaimRecord | undefined {
  try {
    const { signature, ...record } = JSON.parse(text ?? '');
    return timingSafeEqual(Buffer.from(signature), Buffer.from(signatureOf(secret, record))) ? record : undefined;
  } catch {
    return undefined;
  }
}
