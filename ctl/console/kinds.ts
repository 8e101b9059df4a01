import { gatewayGroup } from '../../daemon/apimachinery/gateway-api.ts';
import type { Resource } from '../../daemon/apimachinery/resource.ts';
import * as builtIn from '../../daemon/apimachinery/types/resources.ts';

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

/** The page's name for a kind: a custom resource may share its kind with any other. */
export const qualifiedKind = (kind: string, group: string): string =>
  group === '' || findResource(kind)?.group === group ? kind : `${kind}.${group}`;
