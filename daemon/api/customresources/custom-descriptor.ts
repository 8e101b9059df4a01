import { customPrefix, setCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import type { Shape } from '../../apimachinery/codec/value-shape.ts';
import { compileJsonPath } from '../../apimachinery/json-path.ts';
import { copyJson, type JsonObject } from '../../apimachinery/json-value.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../apimachinery/resource.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionVersion,
} from '../../apimachinery/types/apiextensions-v1.ts';
import { compareVersions } from '../../apimachinery/version-order.ts';
import type { WebhookClient } from '../admission/webhook/webhook-client.ts';
import type { ResourceDescriptor, UpdateStrategy } from '../resources/resource-descriptor.ts';
import { keepStatus } from '../resources/status-separation.ts';
import { customFinalizerWarnings } from '../validation/warnings.ts';
import { applyDefaults, dropNulls, hasDefaults, prune } from './coerce.ts';
import { customColumns } from './columns.ts';
import { type Convert, webhookConversion } from './conversion.ts';
import { customDecoder } from './decode.ts';
import { type JsonSchema, schemaOf } from './json-schema.ts';
import { objectValidation } from './object-validation.ts';
import { customScale } from './scale.ts';
import { shapeOfResource } from './shape.ts';

export const customVerbs = ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update'];

function handleOf(crd: CustomResourceDefinition, version: CustomResourceDefinitionVersion, scope: string): Resource {
  const { group, names } = crd.spec;
  const { subresources } = version;
  return {
    group,
    version: version.name,
    resource: names.plural,
    kind: names.kind,
    listKind: names.listKind,
    namespaced: crd.spec.scope === 'Namespaced',
    verbs: customVerbs,
    subresources: [
      ...(subresources?.status === undefined ? [] : ['status']),
      ...(subresources?.scale === undefined ? [] : ['scale']),
    ],
    definition: `${customPrefix}${scope}/${group}/${version.name}/${names.kind}`,
  };
}

/** The status path: everything but the status is the old object's, and who manages what. */
function keepAllButStatus(object: KubernetesObject, old: KubernetesObject): void {
  const next = object as JsonObject;
  const { status } = next;
  const managedFields = object.metadata?.managedFields;
  for (const name of Object.keys(next)) delete next[name];
  Object.assign(next, copyJson(old));
  if (managedFields === undefined) delete object.metadata!.managedFields;
  else object.metadata!.managedFields = managedFields;
  if (status === undefined) delete next['status'];
  else next['status'] = status;
}

function selectableOf(version: CustomResourceDefinitionVersion): Pick<ResourceDescriptor, 'selectableFields'> {
  const fields = (version.selectableFields ?? []).map(
    ({ jsonPath }) => [jsonPath.replace(/^\./, ''), compileJsonPath(jsonPath)] as const,
  );
  if (fields.length === 0) return {};
  const text = (value: unknown) => (value === undefined || value === null ? '' : String(value));
  return {
    selectableFields: (object) => Object.fromEntries(fields.map(([name, find]) => [name, text(find(object)[0])])),
  };
}

/** The operations that a version's schema applies to objects, in place. */
interface Form {
  defaults(object: KubernetesObject): void;
  prune(object: KubernetesObject): void;
}

function formOf(schema: JsonSchema): Form {
  let defaulted: boolean | undefined;
  return {
    defaults(object) {
      const { metadata, ...value } = object as JsonObject;
      dropNulls(value, schema);
      defaulted ??= hasDefaults(schema);
      if (defaulted) applyDefaults(value, schema);
      for (const name of Object.keys(object)) delete (object as JsonObject)[name];
      Object.assign(object, value, { metadata });
    },
    prune: (object) => prune(object, schema, true, '', []),
  };
}

/** Returns the warning for a deprecated version, which names the newest version to use instead. */
function deprecationOf({ spec }: CustomResourceDefinition, version: CustomResourceDefinitionVersion): string {
  const named = ({ name }: CustomResourceDefinitionVersion) => `${spec.group}/${name} ${spec.names.kind}`;
  const [better] = spec.versions
    .filter(({ served, deprecated, name }) => served && !deprecated && compareVersions(name, version.name) < 0)
    .sort((one, other) => compareVersions(one.name, other.name));
  return version.deprecationWarning ?? `${named(version)} is deprecated${better ? `; use ${named(better)}` : ''}`;
}

/**
 * The rows of a custom resource, one for each served version and one for the stored version in any case: that of the
 * stored version comes first. `scope` sets apart the CRDs of two servers in one process.
 */
export function customRows(
  crd: CustomResourceDefinition,
  scope: string,
  client?: WebhookClient,
): { readonly storage: ResourceDescriptor; readonly served: readonly ResourceDescriptor[] } {
  const storageVersion = crd.spec.versions.find((version) => version.storage);
  if (storageVersion === undefined) throw new Error(`${crd.metadata.name}: no storage version`);
  const forms = new Map(
    crd.spec.versions.map((version) => [`${crd.spec.group}/${version.name}`, formOf(schemaOf(version))]),
  );
  const storage = rowOf(crd, storageVersion, scope, forms, undefined, client);
  const others = crd.spec.versions
    .filter((version) => version.served && version !== storageVersion)
    .map((version) => rowOf(crd, version, scope, forms, storage.handle, client));
  return { storage, served: storageVersion.served ? [storage, ...others] : others };
}

/** Without a path of its own the status is as good as the spec. */
const onlyMetadata: ReadonlySet<string> = new Set(['metadata', 'apiVersion', 'kind']);

function rowOf(
  crd: CustomResourceDefinition,
  version: CustomResourceDefinitionVersion,
  scope: string,
  forms: ReadonlyMap<string, Form>,
  storedHandle: Resource | undefined,
  client: WebhookClient | undefined,
): ResourceDescriptor {
  const { group, names } = crd.spec;
  const handle = handleOf(crd, version, scope);
  const schema = schemaOf(version);
  let shape: Shape | undefined;
  setCustomSchema(handle, {
    decode: customDecoder(schema),
    // Only writes need it, and most CRDs of a cluster get none.
    get shape() {
      shape ??= shapeOfResource(schema);
      return shape;
    },
  });
  const hasStatus = version.subresources?.status !== undefined;
  const validate = objectValidation(handle, schema, version.subresources?.scale);
  const apiVersion = apiVersionOf(handle);
  const form = forms.get(apiVersion)!;
  const { conversion } = crd.spec;
  const byWebhook =
    conversion?.strategy === 'Webhook' && client !== undefined
      ? webhookConversion(client, conversion, handle)
      : undefined;
  /** Without a webhook an object is of another version by saying so, and by losing what that does not know. */
  const relabel = (object: KubernetesObject, to: string): KubernetesObject => {
    object.apiVersion = to;
    forms.get(to)!.prune(object);
    return object;
  };
  // The cache keeps an object in its own version only if the rows have a conversion. Relabelling an old object to the
  // stored version there would hide the fields that only its own version has, also from the readers of that version.
  const mayHaveOldObjects = (crd.status?.storedVersions?.length ?? 0) > 1;
  const byLabel: Convert = async (objects) => objects.map((object) => relabel(copyJson(object), apiVersion));
  const convert: Convert | undefined =
    byWebhook === undefined
      ? mayHaveOldObjects
        ? byLabel
        : undefined
      : async (objects) => {
          const converted = await byWebhook(objects);
          for (const object of converted) form.prune(object);
          return converted;
        };
  const statusStrategy: UpdateStrategy<KubernetesObject> = {
    prepareForUpdate: keepAllButStatus,
    overlooks: ['deletionTimestamp'],
    validateUpdate: validate,
  };
  const { scale } = version.subresources ?? {};
  return {
    handle,
    singular: names.singular || names.kind.toLowerCase(),
    ...(names.shortNames === undefined ? {} : { shortNames: names.shortNames }),
    ...(names.categories === undefined ? {} : { categories: names.categories }),
    storage: `${group}/${names.plural}`,
    columns: customColumns(version),
    ...selectableOf(version),
    hasGeneration: true,
    ...(hasStatus ? {} : { generationIgnores: onlyMetadata }),
    ...(version.deprecated === true ? { deprecation: deprecationOf(crd, version) } : {}),
    defaults: form.defaults,
    normalizeStored: (object) => {
      // An object that is read gets the defaults of the version that it was stored in, and no others.
      const own = forms.get(object.apiVersion ?? '');
      own?.prune(object);
      own?.defaults(object);
      // With a conversion, an object keeps its version until a reader asks for another.
      if (convert === undefined && object.apiVersion !== apiVersion) relabel(object, apiVersion);
    },
    ...(convert === undefined ? {} : { convert }),
    prepareForCreate: (object) => {
      if (hasStatus) delete (object as JsonObject)['status'];
    },
    prepareForUpdate: (object, old) => {
      if (hasStatus) keepStatus(object, old);
    },
    validate: (object, context) => validate(object, undefined, context),
    validateUpdate: validate,
    warnings: customFinalizerWarnings,
    ...(hasStatus ? { statusStrategy, resetFields: { status: ['metadata', 'spec'] } } : {}),
    ...(scale === undefined ? {} : { scale: customScale(scale) }),
    allowCreateOnUpdate: false,
    allowUnconditionalUpdate: false,
    ...(storedHandle === undefined
      ? {}
      : {
          stored: {
            handle: storedHandle,
            fromStored: (stored) => relabel(copyJson(stored), apiVersion),
            toStored: (object) => relabel(copyJson(object), apiVersionOf(storedHandle)),
          },
        }),
  };
}
