import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { stringifyExact } from '../apimachinery/exact-json.ts';
import { readManifests } from '../apimachinery/manifests.ts';
import { decodeText, InputError } from '../apimachinery/text-file.ts';
import type { FoundFile } from '../lib/watched-directory.ts';

/** One object of a manifest file. */
export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** The same for every manifest of one object. */
  readonly id: string;
  readonly hash: string;
}

export type ManifestWithBody = Manifest & { readonly body: string };

/** As in k3s, `app.yaml.skip` beside `app.yaml` turns that file off. */
export function manifestFiles(files: readonly FoundFile[]): FoundFile[] {
  const names = new Set(files.map(({ name }) => name));
  return files.filter(({ name }) => /\.(ya?ml|json)$/i.test(name) && !names.has(`${name}.skip`));
}

/** Rejects if any part of the file cannot be read, so that none of it is applied. */
export async function readManifestFile(
  { name: file, path }: FoundFile,
  warn: (warning: string) => void,
): Promise<ManifestWithBody[]> {
  return readManifests(decodeText(await readFile(path), file), file, warn).map((object) => {
    const { apiVersion = '', kind = '' } = object;
    const name: unknown = object.metadata?.name;
    const namespace: unknown = object.metadata?.namespace || 'default';
    if (typeof name !== 'string' || name === '' || typeof namespace !== 'string')
      throw new InputError(file, undefined, `a ${kind} needs metadata.name, and its name and namespace must be text`);
    if (!/^([a-z0-9][a-z0-9.-]*\/)?[a-z0-9][a-z0-9-]*$/.test(apiVersion))
      throw new InputError(file, undefined, `${kind}/${name}: ${JSON.stringify(apiVersion)} is not an apiVersion`);
    const body = stringifyExact(object);
    const id = [apiVersion.split('/').at(-2), kind, namespace, name].join(' ');
    return { apiVersion, kind, namespace, name, id, hash: createHash('sha256').update(body).digest('base64'), body };
  });
}
