import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { httpsUrl } from '../../lib/host-port.ts';

/** Addresses of every server's API, from the endpoints of `default/kubernetes`. A user can have other slices made with its label. */
export function apiServersOf(slices: readonly EndpointSlice[]): string[] {
  return slices
    .filter(({ metadata }) => metadata?.name === 'kubernetes')
    .flatMap((slice) => {
      const port = slice.ports?.find((candidate) => candidate.name === 'https')?.port ?? 6443;
      return (slice.endpoints ?? []).flatMap(({ addresses }) => addresses.map((address) => httpsUrl(address, port)));
    })
    .sort();
}
