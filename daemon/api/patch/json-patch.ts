import jsonpatch, { type Operation } from 'fast-json-patch';
import { apiError } from '../../apimachinery/api-error.ts';
import { copyJson, isObject, type JsonObject, jsonKind } from './json-value.ts';

/** The most operations one JSON patch may hold (`maxJSONPatchOperations`). */
const maxOperations = 10_000;

/** What Kubernetes answers to a patch that is well formed and does not fit the object; it does not say why. */
export function unprocessablePatch(): Error {
  return apiError('Invalid', 'the server rejected our request due to an error in our request', {});
}

function undecodable(value: unknown, what: string): Error {
  return apiError('BadRequest', `error decoding patch: json: cannot unmarshal ${jsonKind(value)} into Go ${what}`);
}

function checkOperation(operation: unknown): void {
  if (operation !== null && !isObject(operation)) throw undecodable(operation, 'value of type handlers.jsonPatchOp');
  for (const name of ['op', 'path', 'from']) {
    const value = operation?.[name] ?? '';
    if (typeof value !== 'string') throw undecodable(value, `struct field jsonPatchOp.${name} of type string`);
  }
}

/** Whether a path leads to a field that is not there, of an object that is. */
function isAbsent(document: unknown, path: string): boolean {
  const steps = path.split('/').slice(1).map(jsonpatch.unescapePathComponent);
  const last = steps.pop() ?? '';
  const parent = steps.reduce<unknown>((value, step) => (value as JsonObject | undefined)?.[step], document);
  return isObject(parent) && !Object.hasOwn(parent, last);
}

/** RFC 6902. The result shares nothing with `object` or `patch`. */
export function applyJsonPatch(object: unknown, patch: unknown): unknown {
  if (patch === null) return copyJson(object);
  if (!Array.isArray(patch)) throw undecodable(patch, 'value of type []handlers.jsonPatchOp');
  for (const operation of patch) checkOperation(operation);
  if (patch.length > maxOperations) {
    throw apiError(
      'RequestEntityTooLarge',
      `Request entity too large: The allowed maximum operations in a JSON patch is ${maxOperations}, got ${patch.length}`,
    );
  }
  let document = copyJson(object);
  try {
    for (const operation of copyJson(patch) as (Operation & { value?: unknown })[]) {
      // The library has one more operation than the RFC.
      if (operation.op === '_get') throw unprocessablePatch();
      // What is not there is as good as null.
      const isTestOfNothing = operation.op === 'test' && (operation.value ?? null) === null;
      if (isTestOfNothing && isAbsent(document, operation.path)) continue;
      // Against the RFC the original replaces a field that is not there, and `kubectl patch` is used so.
      const isAddition = operation.op === 'replace' && operation.path !== '' && isAbsent(document, operation.path);
      document = jsonpatch.applyOperation(
        document,
        { value: null, ...operation, ...(isAddition && { op: 'add' }) } as Operation,
        true,
        true,
        true,
      ).newDocument;
    }
    return document;
  } catch (error) {
    // The library throws its own class for every operation that does not apply, and plain errors for paths it forbids.
    if (error instanceof Error) throw unprocessablePatch();
    throw error;
  }
}
