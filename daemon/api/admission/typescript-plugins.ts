import { withRefusal } from '../../apimachinery/balsa/own-refusals.ts';
import type {
  AdmissionAnswer,
  AdmissionHookName,
  LoadedPlugins,
  PluginHooks,
} from '../../apimachinery/balsa/plugin-hooks.ts';
import { customSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { decodeObject } from '../../apimachinery/codec/decode.ts';
import type { JsonObject } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { errorMessage } from '../../lib/errors.ts';
import { selfIdentity } from '../bootstrap/bootstrap.ts';
import type { Registry } from '../registry/registry.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { internalError } from '../status-errors.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal } from './admission.ts';
import { type ObjectView, objectView } from './object-view.ts';
import { defaultAgain } from './replace-object.ts';
import { matchRequest } from './webhook/matching.ts';

const leaseNamespaces = ['kube-node-lease', 'kube-system'];
/** The resources that a node writes to stay in the cluster. */
const nodesOwn = ['nodes', 'certificatesigningrequests'];

/** No plug-in sees what keeps the servers and the nodes running, so a broken one cannot stop them. */
function isExempt({ row: { handle }, namespace, identity }: AdmissionRequest): boolean {
  if (identity.name === selfIdentity.name) return true;
  if (handle.group === 'coordination.k8s.io') return leaseNamespaces.includes(namespace);
  return nodesOwn.includes(handle.resource) && identity.groups.includes('system:nodes');
}

/** Drops `managedFields`, which are often half of an object, and of no use to a hook. */
function withoutManagedFields(object: KubernetesObject | undefined): KubernetesObject | undefined {
  if (object?.metadata?.managedFields === undefined) return object;
  return { ...object, metadata: { ...object.metadata, managedFields: undefined } };
}

/** A write through `scale` is shown as the whole object, which is what the hook's type says. */
const viewOf = (request: AdmissionRequest, shown: ResourceDescriptor): ObjectView =>
  objectView(request.subresource === 'scale' ? { ...request, subresource: '' } : request, shown);

/** Decodes only the changed fields if it can, and returns the unknown ones. Throws, and changes nothing, if one has a wrong type. */
function applyChanges(
  request: AdmissionRequest,
  shown: ResourceDescriptor,
  view: ObjectView,
  changes: JsonObject,
): readonly string[] {
  const { row } = request;
  const { definition } = row.handle;
  const object = request.object as JsonObject & KubernetesObject;
  const managedFields = object.metadata?.managedFields;
  let unknown: readonly string[];
  if (shown !== row || customSchema(definition) !== undefined || Object.values(changes).includes(null)) {
    const fields = Object.entries({ ...view.show(object), ...changes });
    const changed = Object.fromEntries(fields.filter(([, value]) => value !== null));
    unknown = decodeObject(shown.handle.definition, changed).unknownFields;
    view.take(changed);
  } else {
    const { object: decoded, unknownFields } = decodeObject<JsonObject>(definition, changes);
    unknown = unknownFields;
    for (const name of Object.keys(changes)) {
      // The writer holds on to the metadata object.
      if (name === 'metadata') replaceFields(object.metadata as JsonObject, decoded[name] as JsonObject);
      else if (Object.hasOwn(decoded, name)) object[name] = decoded[name];
      else delete object[name];
    }
    defaultAgain(object, request);
  }
  if (managedFields !== undefined) object.metadata!.managedFields = managedFields;
  return unknown;
}

function warnOfUnknownFields(plugin: PluginHooks, request: AdmissionRequest, fields: readonly string[]): void {
  if (fields.length === 0) return;
  const message = `mutate: ${fields.map((field) => `unknown field ${JSON.stringify(field)} is ignored`).join(', ')}`;
  plugin.reportWarning('mutate', message);
  request.warn(`plug-in ${JSON.stringify(plugin.name)}: ${message}`);
}

function replaceFields(target: JsonObject, source: JsonObject | undefined): void {
  for (const name of Object.keys(target))
    if (source?.[name] === undefined && name !== 'managedFields') delete target[name];
  Object.assign(target, source);
}

function applyFailurePolicy({ name, failsOpen }: PluginHooks, request: AdmissionRequest, cause: string): undefined {
  // Users' tests and released versions of `balsactl why` match "plug-in" in these messages.
  if (!failsOpen) {
    const error = internalError(`plug-in ${JSON.stringify(name)} failed: ${cause}`);
    throw withRefusal(error, { reason: 'PluginFailed', field: name, message: cause });
  }
  request.notes?.annotate(`failed-open.plugins.balsa.io/${name}`, cause);
  return undefined;
}

/** Returns undefined if the plug-in failed and its policy is to ignore that. */
async function ask(
  plugin: PluginHooks,
  hook: AdmissionHookName,
  request: AdmissionRequest,
  view: ObjectView,
): Promise<AdmissionAnswer | undefined> {
  const { operation, namespace, subresource, identity, dryRun } = request;
  const started = performance.now();
  try {
    const answer = await plugin.admit(hook, {
      operation: operation as 'CREATE' | 'UPDATE' | 'DELETE',
      namespace,
      subresource,
      user: identity,
      dryRun,
      object: withoutManagedFields(view.show(request.object)),
      old: withoutManagedFields(view.show(request.old)),
    });
    for (const warning of answer.warnings ?? []) request.warn(warning);
    return answer;
  } catch (error) {
    return applyFailurePolicy(plugin, request, errorMessage(error));
  } finally {
    request.notes?.waited(performance.now() - started);
  }
}

/** The admission hooks of `--plugin-dir`. */
export function typescriptPlugins(registry: () => Registry, loaded: LoadedPlugins): AdmissionPlugin {
  /** Returns the version in which the plug-in wants to see the request, if it does. */
  const match = (
    plugin: PluginHooks,
    hook: AdmissionHookName,
    request: AdmissionRequest,
  ): ResourceDescriptor | undefined => {
    const { admission, identity } = plugin;
    if (admission?.[hook] !== true || identity.name === request.identity.name) return undefined;
    const shown = matchRequest(registry(), admission, request);
    return shown === undefined || isExempt(request) ? undefined : shown;
  };

  /** Runs the plugins' mutate hooks in turn. Returns whether any has changed the object. */
  async function mutate(request: AdmissionRequest): Promise<boolean> {
    let isChanged = false;
    for (const plugin of loaded.plugins) {
      const shown = match(plugin, 'mutate', request);
      if (shown === undefined) continue;
      const view = viewOf(request, shown);
      const changes = (await ask(plugin, 'mutate', request, view))?.changes;
      if (changes === undefined) continue;
      try {
        warnOfUnknownFields(plugin, request, applyChanges(request, shown, view, changes));
        isChanged = true;
      } catch (error) {
        const cause = `mutate made an invalid object: ${errorMessage(error)}`;
        plugin.reportBadAnswer('mutate', cause);
        applyFailurePolicy(plugin, request, cause);
      }
    }
    return isChanged;
  }

  async function validateBy(plugin: PluginHooks, request: AdmissionRequest, shown: ResourceDescriptor): Promise<void> {
    const reason = (await ask(plugin, 'validate', request, viewOf(request, shown)))?.refusal;
    if (reason !== undefined)
      throw withRefusal(refusal(request, `plug-in ${JSON.stringify(plugin.name)} denied the request: ${reason}`), {
        reason: 'PluginDenied',
        field: plugin.name,
        message: reason,
      });
  }

  return {
    name: 'TypeScriptPlugins',
    operations: ['CREATE', 'UPDATE', 'DELETE'],
    admit(request, again) {
      if (again || request.object === undefined) return undefined;
      return loaded.plugins.some((plugin) => match(plugin, 'mutate', request)) ? mutate(request) : undefined;
    },
    // All are asked at once; the first in order that refuses is heard.
    validate(request) {
      const answers = loaded.plugins.flatMap((plugin) => {
        const shown = match(plugin, 'validate', request);
        return shown === undefined ? [] : validateBy(plugin, request, shown);
      });
      if (answers.length <= 1) return answers[0];
      return Promise.allSettled(answers).then((results) => {
        for (const result of results) if (result.status === 'rejected') throw result.reason;
      });
    },
  };
}
