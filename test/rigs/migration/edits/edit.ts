import { readFileSync, writeFileSync } from 'node:fs';
import { isApiError, unlessNotFound } from '../../../../daemon/apimachinery/api-error.ts';
import { helmcharts } from '../../../../daemon/apimachinery/balsa/helm-chart.ts';
import { keyOf, splitKey } from '../../../../daemon/apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../../../../daemon/apimachinery/resource.ts';
import * as kinds from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import type { Random } from '../../simulation/random.ts';
import { additions, alterations, nodeChanges, setMetadata, textChanges } from './changes.ts';
import { factsOf, without } from './facts.ts';

export interface Default {
  readonly resource: Resource;
  readonly key: string;
}

export interface Edit extends Default {
  /** The field manager, or the file. */
  readonly by: string;
  readonly before: KubernetesObject;
  /** Undefined if the object was deleted. */
  readonly after?: KubernetesObject;
  /** A pattern for the name of a node's setting. */
  readonly setting?: string;
}

const editedKinds = [
  ...[kinds.clusterroles, kinds.clusterrolebindings, kinds.roles, kinds.rolebindings, kinds.serviceaccounts],
  ...[kinds.namespaces, kinds.configmaps, kinds.services, kinds.deployments, kinds.apiservices, helmcharts],
  ...[kinds.storageclasses, kinds.ingressclasses, kinds.runtimeclasses, kinds.priorityclasses],
  ...[kinds.flowschemas, kinds.prioritylevelconfigurations, kinds.nodes],
];

/** An edit first chooses one of these, or else the controllers' many roles would get most. */
const families = [
  /^Node /,
  /^ClusterRole (system:aggregate-to-)?(admin|edit|view)$/,
  /^(Cluster)?Role(Binding)? (?!system:controller:)/,
  /coredns|kube-dns/,
  /local-path/,
  /traefik/,
  /metrics|k3s|^RuntimeClass /,
  /^Namespace |\/(default|kubernetes)$|^PriorityClass /,
  new RegExp(`^(${Object.keys(textChanges).join('|')})$`),
  /^/,
];

/** The cluster needs these, so they only get additions. */
const vital =
  /^(Namespace|APIService|FlowSchema|Priority\w+|HelmChart) |controller|scheduler|system:node(-proxier)?$|cluster-admin|kubernetes$|apiserver|local-path-config|^ServiceAccount kube-system\/(?!coredns|traefik|metrics|local)/;
const fieldManagers = ['kubectl-edit', 'kubectl-patch', 'OpenAPI-Generator', 'Terraform'];

export const nameOf = ({ resource, key }: Default): string => `${resource.kind} ${key}`;
export const read = (client: ApiClient, { resource, key }: Default) =>
  unlessNotFound(client.get(resource, splitKey(key)));

export function changedFacts({ before, after }: Pick<Edit, 'before' | 'after'>): {
  added: string[];
  removed: string[];
} {
  const [old, now] = [before, after].map(factsOf);
  return { added: without(now, old), removed: after ? without(old, now) : [] };
}

const isChange = (edit: Pick<Edit, 'before' | 'after'>): boolean => Object.values(changedFacts(edit)).flat().length > 0;

/** Call it before the cluster gets an application. */
export async function listDefaults(client: ApiClient): Promise<Default[]> {
  let accounts = 0;
  // Each controller creates its ServiceAccount when it starts.
  const haveStarted = async (): Promise<boolean> => {
    const before = accounts;
    accounts = (await client.list(kinds.serviceaccounts)).items.length;
    return accounts === before && (await client.get(kinds.clusterroles, { name: 'admin' })).rules?.length > 0;
  };
  await eventually('the controllers have started', haveStarted, 300_000, 3000);
  const lists = editedKinds.map(async (resource) =>
    (await client.list(resource)).items.map((object) => ({ resource, key: keyOf(object) })),
  );
  return (await Promise.all(lists)).flat();
}

export interface Editor {
  readonly client: ApiClient;
  /** Of the server whose manifests are applied. */
  readonly manifestsDir: string;
  readonly random: Random;
}

async function editText(
  { client, manifestsDir, random }: Editor,
  target: Default,
  before: KubernetesObject,
  by: string,
) {
  const [from, to] = random.pick(textChanges[nameOf(target)]);
  if (random.chance(0.5)) {
    const object = JSON.parse(JSON.stringify(before), (_, value) =>
      typeof value === 'string' ? value.replace(from, to) : value,
    );
    return { after: await client.update(target.resource, object, { fieldManager: by }) };
  }
  const file = `${before.metadata.annotations['objectset.rio.cattle.io/owner-name']}.yaml`;
  writeFileSync(`${manifestsDir}/${file}`, readFileSync(`${manifestsDir}/${file}`, 'utf8').replace(from, to));
  return eventually(`${file} is applied`, async () => {
    const after = await read(client, target);
    return isChange({ before, after }) && { after, by: file };
  });
}

async function editOne(editor: Editor, target: Default, mark: string): Promise<Edit> {
  const { client, random } = editor;
  const before = await client.get(target.resource, splitKey(target.key));
  const edit = { ...target, before, by: random.pick(fieldManagers) };
  if (nameOf(target) in textChanges && random.chance(0.7))
    return { ...edit, ...(await editText(editor, target, before, edit.by)) };
  const isNode = target.resource.kind === 'Node';
  const isVital = isNode || vital.test(nameOf(target));
  if (!isVital && random.chance(0.07)) {
    await client.delete(target.resource, splitKey(target.key));
    return edit;
  }
  const after = structuredClone(before);
  const setting = random.pick(isNode ? nodeChanges : [...additions, ...(isVital ? [] : alterations)])(
    after,
    mark,
    random,
  );
  if (!isChange({ before, after })) return { ...edit, after };
  // kube-apiserver resets the annotation of these within a minute.
  const isMandatory = ['exempt', 'catch-all'].includes(target.key);
  for (const key of Object.keys(after.metadata.annotations ?? {}))
    if (key.includes('/autoupdate') && random.chance(0.5) && !isMandatory)
      setMetadata(after, 'annotations', key, 'false');
  return {
    ...edit,
    ...(isNode && { setting }),
    after: await client.update(target.resource, after, { fieldManager: edit.by }),
  };
}

/** Makes `count` edits that the API accepts. Only a node gets more than one. */
export async function editDefaults(editor: Editor, defaults: readonly Default[], count: number): Promise<Edit[]> {
  const edits: Edit[] = [];
  while (edits.length < count) {
    const family = editor.random.pick(families);
    const edited = edits.filter(({ setting }) => !setting).map(nameOf);
    const target = editor.random.pick(
      defaults.filter((each) => family.test(nameOf(each)) && !edited.includes(nameOf(each))),
    );
    if (target === undefined) continue;
    try {
      const edit = await editOne(editor, target, `edit-${edits.length}x`);
      if (isChange(edit)) edits.push(edit);
    } catch (error) {
      if (!['Invalid', 'BadRequest', 'Forbidden', 'Conflict'].some((reason) => isApiError(error, reason))) throw error;
    }
  }
  return edits;
}
