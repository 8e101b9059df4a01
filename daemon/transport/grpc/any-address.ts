// gRPC targets for the first of several addresses that can be reached. grpc-js tries the next after a failure, or after 250 ms.
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { experimental, status } from '@grpc/grpc-js';
import { hostOf, hostPort } from '../../lib/host-port.ts';

export interface TargetAddress {
  readonly host: string;
  readonly port: number;
}

const scheme = 'any-of';

async function endpointsOf(address: string): Promise<experimental.Endpoint[]> {
  const url = `tcp://${address}`;
  const found = await lookup(hostOf(url), { all: true });
  return found.map(({ address: host }) => ({ addresses: [{ host, port: Number(new URL(url).port) }] }));
}

/**
 * Resolves a list of `host:port` addresses. grpc-js's own resolvers accept only one name with one port, or IP addresses
 * of one family.
 */
class ListResolver implements experimental.Resolver {
  readonly #list: string;
  readonly #listener: experimental.ResolverListener;
  #inFlight: Promise<unknown> | undefined;

  constructor({ path }: experimental.GrpcUri, listener: experimental.ResolverListener) {
    this.#list = path;
    this.#listener = listener;
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path.split(',')[0]!;
  }

  updateResolution(): void {
    if (this.#inFlight !== undefined) return;
    const lookups = Promise.allSettled(this.#list.split(',').map(endpointsOf));
    this.#inFlight = lookups;
    void lookups.then((results) => {
      if (this.#inFlight !== lookups) return;
      this.#inFlight = undefined;
      const endpoints = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
      const failure = { code: status.UNAVAILABLE, details: `no name of ${this.#list} resolves` };
      if (endpoints.length > 0) this.#listener(experimental.statusOrFromValue(endpoints), {}, null, '');
      else this.#listener(experimental.statusOrFromError(failure), {}, null, '');
    });
  }

  /**
   * grpc-js also calls this when a channel goes idle, and uses the resolver again at the channel's next call. So the
   * resolver must stay usable.
   */
  destroy(): void {
    this.#inFlight = undefined;
  }
}

export function anyOf(addresses: readonly TargetAddress[]): string {
  const list = [...new Set(addresses.map(({ host, port }) => hostPort(host, port)))].join(',');
  const family = isIP(addresses[0]!.host);
  if (family !== 0 && addresses.every(({ host }) => isIP(host) === family)) return `ipv${family}:${list}`;
  if (addresses.length === 1) return `dns:${list}`;
  experimental.registerResolver(scheme, ListResolver);
  return `${scheme}:${list}`;
}
