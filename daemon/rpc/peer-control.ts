import type { ChannelCredentials, Client, ClientOptions, ServiceError } from '@grpc/grpc-js';
import { hostOf } from '../lib/host-port.ts';
import type { Member } from '../store/store.ts';
import { anyOf } from '../transport/grpc/any-address.ts';
import { controlAccess } from '../transport/grpc/control-access.ts';
import { maxPeerMessageBytes } from './administrator-route.ts';

/** How one server reaches the control API of the others: at its own control port or API port, with the administrator's certificate. */
export interface PeerAccess {
  readonly port: number;
  readonly apiPort?: number;
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
}

/** Makes one call to the control API of a member of the store. Rejects with gRPC's error. */
export async function callPeer<C extends Client, Reply>(
  member: Pick<Member, 'peerUrls'>,
  { port, apiPort = port, tls }: PeerAccess,
  service: new (target: string, credentials: ChannelCredentials, options: ClientOptions) => C,
  send: (client: C, done: (error: ServiceError | null, reply: Reply) => void) => unknown,
): Promise<Reply> {
  const { credentials, options } = controlAccess(tls);
  const host = hostOf(member.peerUrls[0] ?? '');
  const client = new service(anyOf([port, apiPort].map((each) => ({ host, port: each }))), credentials, {
    ...options,
    'grpc.max_receive_message_length': maxPeerMessageBytes,
  });
  try {
    return await new Promise<Reply>((resolve, reject) => {
      send(client, (error, reply) => (error === null ? resolve(reply) : reject(error)));
    });
  } finally {
    client.close();
  }
}
