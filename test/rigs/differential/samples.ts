import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { resourceRows } from '../../../daemon/api/resources/table.ts';
import { certificateRequest, oneOfEach } from '../../../daemon/api/testing/objects.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../../daemon/apimachinery/resource.ts';

/** An object to make variants of. */
export interface Sample {
  /** `Pod#0`, `Pod#1`, ... */
  readonly title: string;
  readonly handle: Resource;
  /** The path that it is posted to. */
  readonly collection: string;
  readonly object: KubernetesObject;
  /** Whether the fields below a path are tried; `isNew`: the object has nothing there. */
  readonly enters: (path: string, isNew: boolean) => boolean;
}

/** What is the same in all kinds is tried in one: the depths of a pod in pods, those of metadata in ConfigMaps. */
const isTriedElsewhere = (kind: string, path: string) =>
  (kind !== 'Pod' && /template\.spec\./.test(path)) || (kind !== 'ConfigMap' && /metadata\./.test(path));

/** For each kind the least object, to which everything is added in turn, and richer ones, of which what they have is changed. */
export function samples(): Sample[] {
  const richer = ['../client-go/kinds.yaml', 'samples.yaml']
    .flatMap((file) =>
      parseAllDocuments(readFileSync(new URL(file, import.meta.url), 'utf8').replace('REQUEST', certificateRequest)),
    )
    .map((document) => document.toJS() as KubernetesObject);
  return resourceRows.flatMap(({ handle }) => {
    const [apiVersion, { kind }] = [apiVersionOf(handle), handle];
    const least: KubernetesObject = { apiVersion, kind, ...oneOfEach[`${handle.group}/${handle.resource}`] };
    const others = richer.filter((object) => object.apiVersion === apiVersion && object.kind === kind);
    return [least, ...others].map((object, index) => {
      const { name = 'x' } = object.metadata ?? {};
      return {
        title: `${kind}#${index}`,
        handle,
        collection: `/${handle.group === '' ? 'api' : 'apis'}/${apiVersion}${handle.namespaced ? '/namespaces/default' : ''}/${handle.resource}`,
        object: { ...object, metadata: { ...object.metadata, name: name === 'x' ? `x${index}` : name } },
        enters: (path, isNew) =>
          !isTriedElsewhere(kind, path) &&
          (index === 0 || !(/metadata$|template\.spec$/.test(path) || (isNew && name !== 'open'))),
      };
    });
  });
}
