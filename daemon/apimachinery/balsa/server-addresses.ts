import { isIP } from 'node:net';
import type { EndpointSlice } from '../types/discovery-v1.ts';

/** On the EndpointSlice `default/kubernetes`: the servers' `--node-external-ip`, as `<endpoint>=<external>,...`. */
export const externalAddressesAnnotation = 'balsa.io/external-addresses';

export const externalAddressesOn = (slices: readonly EndpointSlice[]): string =>
  slices.find(isApiSlice)?.metadata.annotations?.[externalAddressesAnnotation] ?? '';

const isApiSlice = ({ metadata }: EndpointSlice): boolean =>
  metadata.namespace === 'default' && metadata.name === 'kubernetes';

/** The external addresses of one server in the annotation's value. */
export const externalAddressesOf = (server: string, annotation: string): string[] =>
  annotation
    .split(',')
    .map((pair) => pair.split('='))
    .flatMap(([endpoint, external = '']) => (endpoint === server && isIP(external) !== 0 ? external : []));

/** The API's slice with each server at the address that this node uses for it. `dialled`: the hosts that it uses. */
export function asDialled(slice: EndpointSlice, dialled: readonly string[]): EndpointSlice {
  const annotation = externalAddressesOn([slice]);
  const externalOf = (server: string): string[] =>
    externalAddressesOf(server, annotation).filter((ip) => isIP(ip) === isIP(server));
  const isDialled = (ip: string): boolean => dialled.includes(ip);
  const endpoints = slice.endpoints ?? [];
  if (!endpoints.some(({ addresses }) => addresses.flatMap(externalOf).some(isDialled))) return slice;
  // A server that this node has not tried yet is likely to be where the others are.
  const translate = (server: string): string =>
    [server, ...externalOf(server)].find(isDialled) ?? externalOf(server)[0] ?? server;
  return { ...slice, endpoints: endpoints.map((each) => ({ ...each, addresses: each.addresses.map(translate) })) };
}
