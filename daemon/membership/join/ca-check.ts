import type { X509Certificate } from 'node:crypto';
import { errorMessage } from '../../lib/errors.ts';
import { shownChain } from '../../transport/connection-fault.ts';
import { grpcStatus } from '../../transport/grpc/status.ts';
import { dialJoinApi, type JoinAddress } from './join-address.ts';
import { JoinError } from './join-call.ts';
import { caHash } from './token.ts';

const timeoutMs = 10_000;

/** The certificates that a server shows, not verified. Nothing is sent. */
export async function chainOf(address: JoinAddress): Promise<X509Certificate[]> {
  const socket = await dialJoinApi(address, { rejectUnauthorized: false }, timeoutMs).catch((error: unknown) => {
    throw new JoinError({
      code: grpcStatus.unavailable,
      details: `${address.host} cannot be reached: ${errorMessage(error)}`,
    });
  });
  const certificates = shownChain(socket);
  socket.destroy();
  return certificates;
}

/**
 * The CA, PEM, that stands at the end of the chain a server shows, if it is the one with that hash. Nothing is sent:
 * the connection serves to look at the chain, and only what the hash vouches for is trusted afterwards. Throws otherwise.
 */
export async function caOf(address: JoinAddress, hash: string): Promise<string> {
  const chain = await chainOf(address);
  const signingCa = chain.find((certificate) => certificate.ca && caHash(certificate) === hash);
  if (signingCa === undefined)
    throw new Error(
      `${address.host} does not belong to the cluster of this token: the hash of its CA differs. Nothing was sent to it. Check the address and the port; a token of an earlier cluster, or from before a CA rotation, needs replacing with balsactl token create`,
    );
  return signingCa.toString();
}
