import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import type { Exchange } from './exchange.ts';
import { checkRoute, negotiate, type Representation, routeTypes } from './negotiate.ts';

/** How the answer is to be written. Custom resources have no protobuf form. Fails with 406. */
export function representationFor(exchange: Exchange, row: ResourceDescriptor, isCollection = false): Representation {
  const { accept } = exchange.headers;
  const isBuiltIn = !isCustomSchema(row.handle.definition);
  if (isBuiltIn) checkRoute(accept, isCollection ? routeTypes.collection : routeTypes.object);
  return negotiate(accept, isBuiltIn);
}
