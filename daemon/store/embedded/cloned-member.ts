// Two machines with one member id would vote twice, and acknowledge writes for each other.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PeerLocation } from '../../../proto/generated/raft/messages.ts';
import type { Logger } from '../../lib/logger.ts';
import { replaceFile } from '../../lib/replace-file.ts';
import { callLocate } from '../../raft/peer-discovery.ts';
import type { PeerTls } from '../../raft/peer-link.ts';
import type { Identity } from './identity.ts';
import type { MemberRecord } from './raft-thread-protocol.ts';

/** How long a peer that is down delays an ordinary start. */
const peerTimeoutMs = 500;

export class ClonedMemberError extends Error {
  override readonly name = 'ClonedMemberError';
}

export interface CloneCheckOptions {
  readonly dataDir: string;
  readonly identity: Identity;
  /** This machine's peer URL. */
  readonly url: string;
  /** As this machine's disk records them. */
  readonly members: readonly MemberRecord[];
  readonly tls: PeerTls | undefined;
  readonly logger: Logger;
}

/** The URL at which another machine answers as this member: the recorded one, or one that a peer names. */
async function findTwin({
  identity,
  url: ownUrl,
  members,
  tls,
  logger,
}: CloneCheckOptions): Promise<string | undefined> {
  const id = BigInt(identity.memberId);
  const options = { clusterId: String(identity.clusterId), tls: () => tls };
  const ask = async (urls: readonly string[], timeoutMs?: number): Promise<PeerLocation[]> => {
    const others = [...new Set(urls)].filter((url) => url !== ownUrl);
    const answers = others.map((url) =>
      // Without a URL, so that no peer turns to this machine.
      callLocate({ ...options, url }, { id, url: '', peers: [] }, timeoutMs).catch((err: unknown) => {
        logger.debug({ url, err }, 'no member answers at this address');
        return [];
      }),
    );
    return (await Promise.all(answers)).flat();
  };
  const recorded = members.find((member) => member.id === identity.memberId)?.peerUrls ?? [];
  const everyUrl = members.flatMap(({ peerUrls }) => peerUrls);
  const answers = await ask(everyUrl, recorded.includes(ownUrl) ? peerTimeoutMs : undefined);
  const named = answers.flatMap(({ peers }) => peers).filter((peer) => peer.id === id && !everyUrl.includes(peer.url));
  answers.push(...(await ask(named.map(({ url }) => url))));
  return answers.find((answer) => answer.id === id)?.url;
}

/**
 * Throws if another machine runs as this member, or did at an earlier start: this one's log lacks what the other has acknowledged, so
 * it must not step in when the other reboots. A clone of the only member is a cluster of its own, and may run.
 */
export async function refuseClonedMember(options: CloneCheckOptions): Promise<void> {
  if (options.members.length < 2) return;
  const file = join(options.dataDir, 'duplicate-of');
  if (!existsSync(file)) {
    const twin = await findTwin(options);
    if (twin === undefined) return;
    replaceFile(file, twin, 0o600);
  }
  throw new ClonedMemberError(
    `the server at ${readFileSync(file, 'utf8')} has this one's identity, as after cloning a machine, and was running first: ` +
      'run balsad --clean --keep-volumes here, and join with a --node-name of its own',
  );
}
