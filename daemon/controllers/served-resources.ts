import { isApiError } from '../apimachinery/api-error.ts';
import type { Resource } from '../apimachinery/resource.ts';
import * as handles from '../apimachinery/types/resources.ts';
import type { ControllerSettings } from './controller-context.ts';

const all = Object.values(handles) as readonly Resource[];

/** Every built-in resource that can be listed, once each: stable versions come first in the generated table. */
export const builtInResources: readonly Resource[] = oncePerResource(
  all.filter((resource) => resource.verbs.includes('list') && resource.resource !== 'componentstatuses'),
);

function oncePerResource(resources: readonly Resource[]): Resource[] {
  const seen = new Set<string>();
  return resources.filter((resource) => {
    const name = `${resource.group}/${resource.resource}`;
    return !seen.has(name) && seen.add(name);
  });
}

interface ExtensibleApi {
  customResources(): readonly Resource[];
  aggregatedResources(): { readonly resources: readonly Resource[]; readonly unavailable: readonly string[] };
}

/** The settings that tell the controllers what an API server serves. */
export function discoveryOf(api: ExtensibleApi): Pick<ControllerSettings, 'resources' | 'unavailableApis'> {
  return {
    resources: () => [
      ...builtInResources,
      ...oncePerResource([...api.customResources(), ...api.aggregatedResources().resources]),
    ],
    unavailableApis: () => api.aggregatedResources().unavailable,
  };
}

/** The resource, its version or the verb is not served. Such a 404 does not say whether an object exists. */
export function isNotServed(error: unknown): boolean {
  if (!isApiError(error, 'NotFound')) return isApiError(error, 'MethodNotAllowed');
  // The 404 of a missing object names it. So does one that client-go makes up for an answer without a Status.
  return !error.status.details?.name || error.causes.some(({ reason }) => reason === 'UnexpectedServerResponse');
}

/** Both groups of Event show the same objects; one is enough. */
export function isSecondEventsGroup(resource: Resource): boolean {
  return resource.group === 'events.k8s.io' && resource.resource === 'events';
}
