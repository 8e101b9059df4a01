// Balsa's provisioner also serves the classes of Rancher's local-path provisioner, which k3s ships, unless Rancher's
// provisioner is installed in the cluster.
import { isAbsolute, resolve } from 'node:path';
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { Deployment } from '../../../apimachinery/types/apps-v1.ts';
import type { Container, PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import { configmaps, deployments, subjectaccessreviews } from '../../../apimachinery/types/resources.ts';
import type { StorageClass } from '../../../apimachinery/types/storage-v1.ts';
import { selectedNode, storageProvisioner } from '../../../apimachinery/volume-match.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { own } from '../../../lib/own-keys.ts';
import { classDirectoryOf, localPathProvisioner, rancherProvisioner } from '../rules/volume.ts';
import type { ProvisionerContext } from './provisioner-context.ts';

const configKey = { namespace: 'kube-system', name: 'local-path-config' };
const otherNodes = 'DEFAULT_PATH_FOR_NON_LISTED_NODES';
/** k3s's data directory, which k3s-uninstall.sh deletes. */
const k3sDataDir = '/var/lib/rancher/k3s/';

interface PathConfig {
  readonly nodePathMap?: readonly { readonly node?: string; readonly paths?: readonly string[] }[];
  readonly sharedFileSystemPath?: string;
  readonly storageClassConfigs?: Readonly<Record<string, PathConfig>>;
}

/** Whether a container runs Rancher's provisioner under its default name. Its Helm chart uses another name. */
function runsRancherProvisioner({ image = '', command = [], args = [], env = [] }: Container): boolean {
  const words = [...command, ...args].flatMap((word) => word.split('='));
  if (![image, ...command].some((text) => text.includes('local-path-provisioner'))) return false;
  const flag = words.indexOf('--provisioner-name');
  const name = flag === -1 ? env.find((one) => one.name === 'PROVISIONER_NAME')?.value : words[flag + 1];
  return (name || rancherProvisioner) === rancherProvisioner;
}

export const isRancherProvisioner = ({ spec }: Deployment): boolean =>
  spec?.template?.spec?.containers?.some(runsRancherProvisioner) ?? false;

/**
 * Whether the Deployment's service account may create PersistentVolumes. Any user can write a Deployment that looks
 * like Rancher's provisioner, but only an administrator can give it that permission.
 */
async function mayCreateVolumes({ client }: ProvisionerContext, { metadata, spec }: Deployment): Promise<boolean> {
  const account = `${metadata.namespace}:${spec.template.spec?.serviceAccountName || 'default'}`;
  const { status } = await client.review(subjectaccessreviews, {
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SubjectAccessReview',
    metadata: {},
    spec: {
      user: `system:serviceaccount:${account}`,
      groups: ['system:serviceaccounts', `system:serviceaccounts:${metadata.namespace}`, 'system:authenticated'],
      resourceAttributes: { verb: 'create', resource: 'persistentvolumes' },
    },
  });
  return status?.allowed === true;
}

const standsIn = ({ settings }: ProvisionerContext): boolean =>
  settings.k3sNames === true && !settings.withoutLocalPath;

/**
 * Returns the name of the provisioner that is to serve a claim. A provisioner acts only on claims that are annotated with its
 * name, and a claim that is annotated with Balsa's keeps that name. So two provisioners never serve the same claim.
 */
export async function provisionerFor(
  context: ProvisionerContext,
  claim: PersistentVolumeClaim,
  { provisioner }: StorageClass,
): Promise<string> {
  if (provisioner !== rancherProvisioner || !standsIn(context)) return provisioner;
  if (claim.metadata.annotations?.[storageProvisioner] === localPathProvisioner) return localPathProvisioner;
  for (const deployment of context.informer(deployments).lister.list().filter(isRancherProvisioner))
    if (await mayCreateVolumes(context, deployment)) return provisioner;
  return localPathProvisioner;
}

/** Returns a sentence to append to the event of a claim that waits for `provisioner`, or ''. */
export const standInAdvice = ({ settings }: ProvisionerContext, provisioner: string): string =>
  provisioner === rancherProvisioner && !settings.k3sNames && !settings.withoutLocalPath
    ? ` To let ${localPathProvisioner} stand in for it, run: balsactl config set k3s-names=true`
    : '';

function pathIn(text: string, className: string, claim: PersistentVolumeClaim): string | undefined {
  const config = JSON.parse(text) as PathConfig;
  const { nodePathMap = [], sharedFileSystemPath } = own(config.storageClassConfigs, className) ?? config;
  if (sharedFileSystemPath)
    throw new Error("Balsa has no sharedFileSystemPath: use an nfs volume, or install Rancher's provisioner");
  const node = claim.metadata.annotations?.[selectedNode];
  if (node === undefined) return undefined;
  const entry = nodePathMap.find((one) => one.node === node) ?? nodePathMap.find((one) => one.node === otherNodes);
  const paths = entry?.paths ?? [];
  // Rancher's provisioner picks one of the paths at random. Here the claim's UID picks it.
  const path = paths[(Number.parseInt(claim.metadata.uid?.slice(-4) ?? '', 16) || 0) % paths.length];
  if (path === undefined) throw new Error(`nodePathMap has no path for node ${node}`);
  if (path === '%{DEFAULT_LOCAL_STORAGE_PATH}%') return undefined;
  if (!isAbsolute(path)) throw new Error(`the path ${JSON.stringify(path)} must start with /`);
  return resolve(path).startsWith(k3sDataDir) ? undefined : path;
}

/**
 * Chooses the parent directory of a claim's volume, from its StorageClass or else from k3s's ConfigMap
 * `local-path-config`. An undefined `directory` means the node's default directory.
 */
export async function chooseDirectory(
  context: ProvisionerContext,
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
): Promise<{ directory?: string | undefined; problem?: string }> {
  const directory = classDirectoryOf(storageClass);
  const { name = '' } = storageClass.metadata;
  const isK3sClass = storageClass.provisioner === rancherProvisioner || name === 'local-path';
  if (directory !== undefined || !isK3sClass || !standsIn(context)) return { directory };
  const config = await unlessNotFound(context.client.get(configmaps, configKey));
  const text = config?.data?.['config.json'];
  try {
    return { directory: text === undefined ? undefined : pathIn(text, name, claim) };
  } catch (error) {
    return { problem: `config.json of the ConfigMap ${configKey.namespace}/${configKey.name}: ${errorMessage(error)}` };
  }
}
