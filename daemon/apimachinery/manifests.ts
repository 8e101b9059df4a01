import type { KubernetesObject } from './resource.ts';
import { InputError } from './text-file.ts';
import { readDocuments } from './yaml-reader.ts';

type Manifest = KubernetesObject & { readonly items?: unknown };

/**
 * Returns the objects of a manifest file as kubectl reads it, with lists flattened. Throws InputError. `warn` is told of keys
 * that are set twice, of which the last counts.
 */
export function readManifests(text: string, file: string, warn: (warning: string) => void): KubernetesObject[] {
  return readDocuments(text, file).flatMap(({ value, line, repeated }) => {
    for (const twice of repeated) warn(`${file}:${twice.line}: ${twice.cause}; the last one counts`);
    const objectsOf = (manifest: Manifest | null): KubernetesObject[] => {
      if (typeof manifest?.apiVersion !== 'string' || typeof manifest.kind !== 'string')
        throw new InputError(file, line, 'apiVersion and kind must be set');
      const { apiVersion, kind, items } = manifest;
      if (kind !== 'List' && !(kind.endsWith('List') && items !== undefined)) return [manifest];
      if (!Array.isArray(items ?? [])) throw new InputError(file, line, `the items of a ${kind} must be a list`);
      // The items of a PodList, as the API returns it, do not name their kind.
      const implied = kind === 'List' ? {} : { apiVersion, kind: kind.slice(0, -'List'.length) };
      return ((items ?? []) as Manifest[]).flatMap((item) => objectsOf({ ...implied, ...item }));
    };
    return objectsOf(value as Manifest);
  });
}
