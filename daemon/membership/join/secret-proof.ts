// Both sides of Join/ProveSecret, by which a node with a join secret learns the hash of the CA.
//
// scrypt derives a bootstrap token and an HMAC key from the secret.
//
// 1. The node sends an HMAC of the TLS session's exported keying material.
// 2. The server answers with an HMAC of that material and of the CA's hash.
//
// A man in the middle has two sessions, so neither proof is valid on its other side. The node goes
// first, so that an unknown client gets nothing to try guesses against.

import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { JoinService, type ProveSecretResponse } from '../../../proto/generated/balsa/join/v1/join.ts';
import { httpsUrl } from '../../lib/host-port.ts';
import { GrpcSession } from '../../transport/grpc/client.ts';
import { dialJoinApi, type JoinAddress } from './join-address.ts';
import { joinErrorOf } from './join-call.ts';
import type { JoinToken, TokenRole } from './token.ts';
import { type JoinSecret, tokenFileFlags } from './token-file.ts';

const timeoutMs = 10_000;

/** The channel binding of RFC 9266: the same at both ends of one TLS 1.3 session, and in no other. Throws without such a session. */
export function channelBinding(socket: Socket | undefined): Buffer {
  if (!(socket instanceof TLSSocket && socket.getProtocol() === 'TLSv1.3'))
    throw new Error('the call has no open TLS 1.3 session to bind the proof to');
  return socket.exportKeyingMaterial(32, 'EXPORTER-Channel-Binding', Buffer.alloc(0));
}

const mac = (key: string, binding: Buffer, statement: string): Buffer =>
  createHmac('sha256', key).update(binding).update(statement).digest();

const isSame = (a: Buffer, b: Buffer): boolean => a.length === b.length && timingSafeEqual(a, b);

const nodeProof = (key: string, binding: Buffer): Buffer => mac(key, binding, 'node');

export const isNodeProof = (key: string, binding: Buffer, proof: Buffer): boolean =>
  isSame(nodeProof(key, binding), proof);

export const serverProof = (key: string, binding: Buffer, caHash: string): Buffer =>
  mac(key, binding, `server ${caHash}`);

async function exchangeProofs(
  address: JoinAddress,
  role: TokenRole,
  key: string,
  signal: AbortSignal | undefined,
): Promise<ProveSecretResponse & { binding: Buffer }> {
  // The proof verifies the server, as its CA is not known yet.
  const socket = await dialJoinApi(
    address,
    { rejectUnauthorized: false, minVersion: 'TLSv1.3', ALPNProtocols: ['h2'] },
    timeoutMs,
    signal,
  );
  const url = httpsUrl(address.host, address.port);
  const session = new GrpcSession({ url, socket, isThirdParty: true, maxResponseBytes: 1024 });
  try {
    const { path, requestSerialize, responseDeserialize } = JoinService.proveSecret;
    const binding = channelBinding(socket);
    const request = requestSerialize({ role, proof: nodeProof(key, binding) });
    return { ...responseDeserialize(await session.call(path, request, timeoutMs, signal)), binding };
  } finally {
    session.close();
    socket.destroy();
  }
}

/** Returns the token that the secret stands for, once the server has proved that it knows the secret. */
export async function tokenForSecret(
  address: JoinAddress,
  role: TokenRole,
  { id, secret, proofKey }: JoinSecret,
  signal?: AbortSignal,
): Promise<JoinToken> {
  const flag = tokenFileFlags[role];
  const { caHash, proof, binding } = await exchangeProofs(address, role, proofKey, signal).catch((error: unknown) => {
    throw joinErrorOf(error);
  });
  if (!isSame(serverProof(proofKey, binding, caHash), proof))
    throw new Error(`the server did not prove that it knows the secret of ${flag}, which was not sent: check --join`);
  return { id, secret, caHash };
}
