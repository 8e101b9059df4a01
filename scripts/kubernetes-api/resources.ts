import type { ResourceFacts } from '../../daemon/apimachinery/codec/schema.ts';
import type { GroupVersionKind } from './schemas.ts';

interface Operation {
  readonly 'x-kubernetes-action'?: string;
  readonly 'x-kubernetes-group-version-kind'?: GroupVersionKind;
}

/** `paths` of swagger.json: operations by path and method. */
export type Paths = Readonly<Record<string, Readonly<Record<string, Operation>>>>;

const resourcePath =
  /^\/(?:api|apis\/([^/]+))\/([^/]+)\/(namespaces\/\{namespace\}\/)?([^/]+)(?:\/\{name\}(?:\/([^/]+))?)?/;
const verbOfAction: Readonly<Record<string, string>> = { post: 'create', put: 'update' };

/** The document is of a server with every feature gate on. Balsa serves each subresource that it has facts of. */
const behindGates = ['/v1/pods/dynamic'];

/** Returns the kinds, verbs and subresources of all resources, by `<group>/<version>/<plural>`. */
export function resourcesOf(paths: Paths): Record<string, ResourceFacts> {
  const resources: Record<string, ResourceFacts> = {};
  for (const [path, operations] of Object.entries(paths)) {
    const [, group = '', version, namespace, plural, subresource] = resourcePath.exec(path) ?? [];
    if (plural === undefined || plural === 'watch') continue;
    const key = `${group}/${version}/${plural}`;
    if (behindGates.includes(`${key}/${subresource}`)) continue;
    for (const { 'x-kubernetes-action': action, 'x-kubernetes-group-version-kind': gvk } of Object.values(operations)) {
      if (action === undefined || gvk === undefined) continue;
      const known = resources[key] ?? { kind: '', namespaced: false, verbs: [] };
      const earlier = subresource === undefined ? known.verbs : (known.sub?.[subresource]?.verbs ?? []);
      const verbs = [...new Set([...earlier, verbOfAction[action] ?? action])].sort();
      resources[key] =
        subresource === undefined
          ? { ...known, kind: gvk.kind, namespaced: known.namespaced || namespace !== undefined, verbs }
          : { ...known, sub: { ...known.sub, [subresource]: { kind: [gvk.group, gvk.version, gvk.kind], verbs } } };
    }
  }
  return resources;
}
