// Reads the documents of an Apply call. Any user can send them, before the API has authorized anything.
import { apiError } from '../../apimachinery/api-error.ts';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import { readManifests } from '../../apimachinery/manifests.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { InputError } from '../../apimachinery/text-file.ts';
import { isAdministrator } from './call-adapters.ts';

/** A megabyte of YAML can take seconds to read, and hundreds of times its size in memory. */
const maxYamlLength = 16 * 1024;

/** An object stays text while it waits for the API, because parsed JSON can take twenty times its size. */
export interface ApplyDocument {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string | undefined;
  readonly namespace: string | undefined;
  readonly json: () => string;
}

const scalarText = (value: unknown): string | undefined =>
  value === undefined || typeof value === 'object' ? undefined : String(value);

function documentOf({ apiVersion = '', kind = '', metadata }: KubernetesObject, json: () => string): ApplyDocument {
  return { apiVersion, kind, name: scalarText(metadata?.name), namespace: scalarText(metadata?.namespace), json };
}

/** Reads the form that balsactl sends: JSON objects between `---` lines, and no lists. Undefined for any other text. */
function readJsonDocuments(text: string): ApplyDocument[] | undefined {
  const documents: ApplyDocument[] = [];
  for (const json of text.split('\n---\n')) {
    let object: KubernetesObject | null;
    try {
      object = JSON.parse(json);
    } catch {
      return undefined; // The YAML parser reads it, or says what is wrong.
    }
    if (typeof object?.apiVersion !== 'string' || typeof object.kind !== 'string') return undefined;
    if (object.kind === 'List' || (object.kind.endsWith('List') && 'items' in object)) return undefined;
    documents.push(documentOf(object, () => json));
  }
  return documents;
}

/** Throws ApiError. */
export function readApplyDocuments(text: string, caller: Identity): ApplyDocument[] {
  const documents = readJsonDocuments(text);
  if (documents !== undefined) return documents;

  if (text.length > maxYamlLength && !isAdministrator(caller))
    throw apiError('BadRequest', 'documents: above 16 KiB, send each object as JSON, with a line of --- between them');
  try {
    return readManifests(text, 'documents', () => {}).map((object) => documentOf(object, () => stringifyExact(object)));
  } catch (error) {
    throw error instanceof InputError ? apiError('BadRequest', error.message) : error;
  }
}
