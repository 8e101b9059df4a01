import { gatewayGroup } from '../../daemon/apimachinery/gateway-api.ts';
import type { Resource } from '../../daemon/apimachinery/resource.ts';
import * as builtIn from '../../daemon/apimachinery/types/resources.ts';
import type { ObjectReference } from '../objects/objects.ts';
import type { Parameters } from './http-server.ts';
import type { Target } from './protocol.ts';

const gatewayResource = (kind: string): Resource => ({
  group: gatewayGroup,
  version: 'v1',
  resource: `${kind.toLowerCase()}s`,
  kind,
  namespaced: true,
  verbs: [],
  subresources: [],
  definition: '',
});

const resources: readonly Resource[] = [
  ...Object.values(builtIn),
  ...['HTTPRoute', 'GRPCRoute', 'Gateway'].map(gatewayResource),
];

export const findResource = (kind: string): Resource | undefined => resources.find((each) => each.kind === kind);

export function resourceOf(kind: string): Resource {
  const resource = findResource(kind);
  if (resource === undefined) throw new Error(`the console does not show objects of kind ${JSON.stringify(kind)}`);
  return resource;
}

/** The object that a request from the page names. Throws if it names none. */
export function targetIn({ kind, namespace, name }: Parameters): Target {
  if (typeof kind !== 'string' || typeof namespace !== 'string' || typeof name !== 'string' || name === '')
    throw new Error('expected the kind, namespace and name of an object');
  if (resourceOf(kind).namespaced === (namespace === ''))
    throw new Error(`a ${kind} ${namespace === '' ? 'needs a' : 'has no'} namespace`);
  return { kind, namespace, name };
}

export function referenceTo({ kind, namespace, name }: Target): ObjectReference {
  const { resource, group } = resourceOf(kind);
  return { resource: group === '' ? resource : `${resource}.${group}`, namespace, name };
}
