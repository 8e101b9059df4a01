import { toCel } from '../../../apimachinery/cel/json-values.ts';
import type { Variables } from '../../../apimachinery/cel/program.ts';
import { namespaces } from '../../../apimachinery/types/resources.ts';
import type { AuthorizerChain } from '../../authorization/authorizer.ts';
import type { Registry } from '../../registry/registry.ts';
import type { ResourceDescriptor } from '../../resources/resource-descriptor.ts';
import type { AdmissionRequest } from '../admission.ts';
import { reviewRequest } from '../webhook/admission-review.ts';
import { CelAuthorizer } from './authorizer-functions.ts';

/** The variables that expressions of webhooks and policies can read. */
export class AdmissionVariables {
  readonly #registry: Registry;
  readonly #authorizer: AuthorizerChain;

  constructor(registry: Registry, authorizer: AuthorizerChain) {
    this.#registry = registry;
    this.#authorizer = authorizer;
  }

  of(request: AdmissionRequest, shown: ResourceDescriptor): Variables {
    const { row, namespace, identity } = request;
    const { object, oldObject, ...about } = reviewRequest(request, shown);
    const found = row.handle.namespaced ? this.#registry.cached(namespaces, namespace) : undefined;
    return {
      object: toCel(object),
      oldObject: toCel(oldObject),
      request: toCel(about),
      namespaceObject: toCel(found ?? null),
      authorizer: new CelAuthorizer(this.#authorizer, identity, request),
    };
  }
}
