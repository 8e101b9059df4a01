import { randomUUID } from 'node:crypto';
import { equalJson, isObject } from '../../apimachinery/json-value.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../apimachinery/resource.ts';
import type { CustomResourceConversion } from '../../apimachinery/types/apiextensions-v1.ts';
import type { ObjectMeta } from '../../apimachinery/types/meta-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { WebhookClient } from '../admission/webhook/webhook-client.ts';
import { unexplained } from '../status-errors.ts';
import type { Errors } from '../validation/field-error.ts';
import { validateAnnotations, validateLabels } from '../validation/object-meta.ts';

const timeoutMs = 30_000;

/** Converts objects of any version of a resource to one version. Fails with 500. */
export type Convert = (objects: readonly KubernetesObject[]) => Promise<KubernetesObject[]>;

/** The conversion to the version of `handle` by a webhook. */
export function webhookConversion(
  client: WebhookClient,
  { webhook }: CustomResourceConversion,
  handle: Resource,
): Convert {
  return async (objects) => {
    const first = objects[0];
    if (first === undefined || webhook?.clientConfig === undefined) return [...objects];
    const fail = (why: string) => unexplained(`conversion webhook for ${first.apiVersion}, Kind=${handle.kind} ${why}`);
    const version = webhook.conversionReviewVersions.find((one) => one === 'v1' || one === 'v1beta1') ?? 'v1';
    const uid = randomUUID();
    const review = {
      kind: 'ConversionReview',
      apiVersion: `apiextensions.k8s.io/${version}`,
      request: { uid, desiredAPIVersion: apiVersionOf(handle), objects },
    };
    let answer: unknown;
    try {
      answer = await client.post(webhook.clientConfig, review, timeoutMs);
    } catch (error) {
      throw fail(`failed: ${errorMessage(error)}`);
    }
    return read(answer, uid, objects, apiVersionOf(handle), fail);
  };
}

function read(
  answer: unknown,
  uid: string,
  objects: readonly KubernetesObject[],
  apiVersion: string,
  fail: (why: string) => Error,
): KubernetesObject[] {
  const response = isObject(answer) ? answer['response'] : undefined;
  if (!isObject(response)) throw fail('failed: no response provided');
  if (response['uid'] !== uid) {
    throw fail(`failed: expected response.uid=${JSON.stringify(uid)}, got ${JSON.stringify(response['uid'] ?? '')}`);
  }
  const { result, convertedObjects } = response;
  const { status = '', message } = isObject(result) ? result : {};
  if (status !== 'Success') throw fail(`failed: ${message || `response.result.status was '${status}', not 'Success'`}`);
  const count = Array.isArray(convertedObjects) ? convertedObjects.length : 0;
  if (count !== objects.length) throw fail(`returned ${count} objects, expected ${objects.length}`);
  return objects.map((object, index) => {
    const converted = ((convertedObjects as unknown[])[index] ?? {}) as KubernetesObject;
    for (const [what, wanted, found = ''] of [
      ['groupVersion', apiVersion, converted.apiVersion],
      ['kind', object.kind, converted.kind],
    ]) {
      if (found !== wanted)
        throw fail(
          `returned invalid object at index ${index}: invalid ${what} (expected ${wanted}, received ${found})`,
        );
    }
    for (const [field, what] of [
      ['name', 'name'],
      ['namespace', 'namespace'],
      ['uid', 'UID'],
    ] as const) {
      const [wanted, found] = [object.metadata?.[field] ?? '', converted.metadata?.[field] ?? ''];
      if (found !== wanted) throw fail(`returned invalid object: must have the same ${what}: ${wanted} != ${found}`);
    }
    return {
      ...converted,
      metadata: metadataAfter(object, converted, (why) => fail(`returned invalid metadata: ${why}`)),
    };
  });
}

/** A conversion may change no metadata except labels and annotations. */
function metadataAfter(
  object: KubernetesObject,
  converted: KubernetesObject,
  fail: (why: string) => Error,
): ObjectMeta {
  const metadata = { ...object.metadata };
  const errors: Errors = [];
  for (const [name, validate] of [
    ['labels', validateLabels],
    ['annotations', validateAnnotations],
  ] as const) {
    const entries = converted.metadata?.[name] ?? undefined;
    if (equalJson(entries, metadata[name])) continue;
    if (entries === undefined) delete metadata[name];
    else if (isObject(entries) && Object.values(entries).every((value) => typeof value === 'string'))
      metadata[name] = entries;
    else throw fail(`metadata.${name} must be a map of strings in converted object`);
    validate(entries, `metadata.${name}`, errors);
  }
  if (errors.length > 0) throw fail(errors.map(({ field, detail }) => `${field}: ${detail}`).join(', '));
  return metadata;
}
