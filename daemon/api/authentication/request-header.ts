import type { TLSSocket } from 'node:tls';
import { certificatesOf } from '../../transport/tls/bundle.ts';
import { peerChainOf } from '../../transport/tls/peer-chain.ts';
import { commonNameOf } from '../../transport/tls/subject.ts';
import {
  type Authenticated,
  type Authenticator,
  authenticated,
  type Credentials,
  type Standing,
} from './authenticator.ts';
import { chainValidity, isWithin, type Validity } from './certificate-chain.ts';
import { extraKey } from './impersonation.ts';

const extraPrefix = 'x-remote-extra-';

export interface ProxyTrust {
  /** PEM, one or more CAs; read for each connection. */
  readonly requestHeaderCa?: string;
}

/** A front proxy, known by a certificate of its own CA, names the user in `X-Remote-*` headers. */
export class RequestHeaderAuthenticator implements Authenticator {
  readonly name = 'request-header';
  readonly #trust: ProxyTrust;
  readonly #names: readonly string[];
  readonly #trusted = new WeakMap<TLSSocket, Validity | undefined>();

  /** `names`: common names that may act as a front proxy; empty allows any. */
  constructor(trust: ProxyTrust, names: readonly string[]) {
    this.#trust = trust;
    this.#names = names;
  }

  authenticate({ socket, header, headers, headerNames }: Credentials): Authenticated {
    const name = header('x-remote-user');
    if (name === undefined || name === '' || socket === undefined) return undefined;
    const validity = this.#trusted.getOrInsertComputed(socket, () => this.#validityAsProxy(socket));
    if (validity === undefined || !isWithin(validity, Date.now())) return undefined;
    const extra: Record<string, string[]> = {};
    for (const headerName of headerNames()) {
      if (headerName.startsWith(extraPrefix))
        extra[extraKey(headerName.slice(extraPrefix.length))] = [...headers(headerName)];
    }
    const uid = header('x-remote-uid');
    return authenticated({
      name,
      groups: headers('x-remote-group').filter((group) => group !== ''),
      ...(uid === undefined ? {} : { uid }),
      ...(Object.keys(extra).length === 0 ? {} : { extra }),
    });
  }

  recheck(credentials: Credentials): Standing | undefined {
    const identity = this.authenticate(credentials);
    if (typeof identity !== 'object') return undefined;
    return { identity, validUntil: this.#trusted.get(credentials.socket!)!.to };
  }

  #validityAsProxy(socket: TLSSocket): Validity | undefined {
    const certificate = peerChainOf(socket);
    if (certificate === undefined) return undefined;
    if (this.#names.length > 0 && !this.#names.includes(commonNameOf(certificate.subject) ?? '')) return undefined;
    return chainValidity(certificate, certificatesOf(this.#trust.requestHeaderCa ?? ''), socket.authorized);
  }
}
