// Reads the documents of an Apply call. Any user can send them, before the API has authorized anything.
import { apiError } from '../apimachinery/api-error.ts';
import { yamlTasks } from '../apimachinery/codec/yaml-tasks.ts';
import { convertYaml } from '../apimachinery/codec/yaml-thread.ts';
import type { Identity } from '../apimachinery/identity.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { isAdministrator } from '../rpc/call-adapters.ts';

/** An object stays text while it waits for the API, because parsed JSON can take twenty times its size. */
export interface ApplyDocument {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string | undefined;
  readonly namespace: string | undefined;
  readonly json: string;
}

const scalarText = (value: unknown): string | undefined =>
  value === undefined || typeof value === 'object' ? undefined : String(value);

function documentOf({ apiVersion = '', kind = '', metadata }: KubernetesObject, json: string): ApplyDocument {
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
    documents.push(documentOf(object, json));
  }
  return documents;
}

/** Rejects with an ApiError. Only an administrator's YAML is read without the thread's limits on time and memory. */
export async function readApplyDocuments(text: string, caller: Identity): Promise<ApplyDocument[]> {
  const documents = readJsonDocuments(text);
  if (documents !== undefined) return documents;

  const converted = isAdministrator(caller) ? yamlTasks.manifests(text) : await convertYaml('manifests', text);
  if ('refusal' in converted) throw apiError('BadRequest', converted.refusal);
  return converted.objects.map((json) => documentOf(JSON.parse(json), json));
}
