import { rejoinAdvice } from '../../data-directory/left-cluster.ts';
import { errorMessage } from '../../lib/errors.ts';
import { certificatesOf, isValidAt } from '../../transport/tls/bundle.ts';
import { caOf } from './ca-check.ts';
import { apiUrlOf, type JoinAddress, joinAddressOf } from './join-address.ts';
import { type Caller, callJoinServer, JoinError } from './join-call.ts';
import { caHash } from './token.ts';

export interface KnownServers {
  /** URLs of the servers' Kubernetes API, as they are now. */
  readonly servers: readonly string[];
  /** The address from `--join`, which may be a server's new address. */
  readonly join?: JoinAddress | undefined;
}

const newAddressAdvice = "if a server's address has changed, start balsad with --join <new address>";

/** A server has a certificate of an unknown CA. It is not verified, so this is only advice: the node keeps its pods and goes on trying. */
export class UnknownCaError extends Error {
  override readonly name = 'UnknownCaError';

  constructor(host: string) {
    super(
      `the server at ${host} has other CAs than this node has in pki/ca.crt, as after a rotation that the node missed or a restore from before one. If that is its cluster, ${rejoinAdvice}. If that server went back to an old disk image, rejoin that one instead`,
    );
  }
}

/** The join API of each server. A `--join` that is none of them comes first: it is newer than the list, or else costs a timeout. */
function joinAddresses({ servers, join }: KnownServers): JoinAddress[] {
  const known = servers.map(joinAddressOf);
  return join === undefined || known.some((address) => apiUrlOf(address) === apiUrlOf(join)) ? known : [join, ...known];
}

/** The CA to hold a server to. A copy that is not valid now stands for its key: the server shows the renewed certificate. */
async function validCa(address: JoinAddress, ca: string): Promise<string> {
  const [signing] = certificatesOf(ca);
  if (signing === undefined || isValidAt(signing, new Date())) return ca;
  return caOf(address, caHash(signing));
}

/** Asks one server after the other. Throws what a server answered, or else why the last one was not reached. */
export async function askServers<Reply>(
  known: KnownServers,
  ca: string,
  use: (call: Caller) => Promise<Reply>,
  callServer: typeof callJoinServer = callJoinServer,
): Promise<Reply> {
  let answer: Error | undefined;
  let failure = 'none is known';
  for (const address of joinAddresses(known)) {
    try {
      return await callServer(address, await validCa(address, ca), use);
    } catch (error) {
      if (error instanceof JoinError && !error.isUnavailable) answer = error;
      failure = errorMessage(error);
      if (error instanceof JoinError && error.isUnknownCa) answer ??= new UnknownCaError(address.host);
    }
  }
  throw answer ?? new Error(`no server answers (${failure}); ${newAddressAdvice}`);
}
