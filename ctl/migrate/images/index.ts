// Copies container images from k3s's containerd to the node's successor, and to the nodes whose
// pods lack them. The images that workloads name go first, while the controllers are paused. Other
// locally imported images follow, and those that only old ReplicaSets name stay behind. An image
// from a registry still counts as pulled, and a private image stays bound to the pull secrets that
// the old kubelet has recorded.

import { join } from 'node:path';
import { isConditionTrue, isPodTerminal } from '../../../daemon/apimachinery/conditions.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import type { Addressable } from '../../../daemon/client/resource-path.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { ImagesService } from '../../../proto/generated/balsa/control/v1/images.ts';
import { apiOf } from '../../client/api-client.ts';
import { type ConnectionFlags, clientBeside, connect } from '../../client/connection.ts';
import { retrying } from '../../client/outage.ts';
import type { ControlClient, ImagesClient } from '../../client/services.ts';
import { chooseUploadRoute } from '../../cluster/image-upload.ts';
import { escapeControls } from '../../output/terminal.ts';
import type { VolumeFlags } from '../volumes/plan.ts';
import { findSuccessor, oldDataDir, oldNodeName } from './old-node.ts';
import { readOldImages } from './old-store.ts';
import { type ImageUser, type PlannedImage, planImages } from './plan.ts';
import { type ImageDisk, type Kubelets, sendImage } from './send.ts';

export interface ImageFlags extends VolumeFlags {
  /**
   * If true, only the images that a workload uses are copied. A later call copies the others, so that
   * they do not add to the downtime.
   */
  readonly onlyUsed?: boolean;
  /**
   * The names of the exported cluster's nodes. If this machine is not among them, its images are not copied: its k3s
   * belongs to another cluster, as on a workstation.
   */
  readonly oldNodes?: readonly string[];
}

export interface ImageReport {
  /** The images that this call has copied. */
  readonly copied: string[];
  /**
   * The images that were not copied. Each reason includes a remedy. `isNeeded`: a workload names the image, and it did
   * not come from a registry.
   */
  readonly failed: { readonly image: string; readonly reason: string; readonly isNeeded: boolean }[];
}

const repeat = 'run as root on this machine: balsactl migrate volumes';

async function readUsers(control: ControlClient): Promise<ImageUser[]> {
  const all = <T extends KubernetesObject>(resource: Addressable<T>): Promise<T[]> =>
    retrying(() => apiOf(control).items(resource));
  const workloads = [
    resources.deployments,
    resources.statefulsets,
    resources.daemonsets,
    resources.replicationcontrollers,
  ];
  return [
    ...(await all(resources.pods)).filter((pod) => !isPodTerminal(pod)),
    ...(await Promise.all(workloads.map(all<KubernetesObject & { spec?: { template?: ImageUser } }>)))
      .flat()
      .map(({ spec }) => spec?.template),
    ...(await all(resources.jobs)).filter(({ status }) => !status?.completionTime).map(({ spec }) => spec?.template),
    ...(await all(resources.cronjobs)).map(({ spec }) => spec?.jobTemplate.spec?.template),
  ].filter((user) => user !== undefined);
}

async function kubeletsOf(
  connection: ConnectionFlags,
  control: ControlClient,
  client: ImagesClient,
  nodes: readonly Node[],
): Promise<Kubelets> {
  // Each node's image list is cached, even if the request failed, so that a node that does not answer
  // causes one wait and not one per image.
  const lists = new Map<string, ReturnType<Kubelets['list']>>();
  return {
    async list(node) {
      const conditions = nodes.find(({ metadata }) => metadata.name === node)?.status?.conditions;
      const ask: () => ReturnType<Kubelets['list']> = () => client.list({ node });
      // A node that is not Ready is tried too: it may only be waiting for the images of its network plugin.
      if (!lists.has(node)) lists.set(node, isConditionTrue(conditions, 'Ready') ? retrying(ask) : ask());
      return lists.get(node)!;
    },
    async disk(node) {
      const path = `/api/v1/nodes/${node}/proxy/stats/summary?only_cpu_and_memory=true`;
      return (await apiOf(control).json<{ node: { runtime: { imageFs: ImageDisk } } }>(path)).node.runtime.imageFs;
    },
    startUpload: await chooseUploadRoute(connection, client),
  };
}

async function sendAll(root: string, planned: readonly PlannedImage[], kubelets: Kubelets): Promise<ImageReport> {
  const [copied, failed] = [new Set<string>(), [] as ImageReport['failed']];
  for (const image of planned)
    for (const node of image.nodes)
      try {
        if (await sendImage(root, image, node, kubelets)) copied.add(image.name);
      } catch (error) {
        const wayOut = image.isLocal ? 'Load it with balsactl image import' : 'Its pods pull it instead';
        const reason = `not copied to node ${node}: ${errorMessage(error)}. ${wayOut}. To try again, ${repeat}`;
        failed.push({ image: image.name, reason, isNeeded: image.isLocal && image.isUsed });
      }
  return { copied: [...copied], failed };
}

/**
 * Copies the images of this machine's k3s, if it has one, to the new cluster. The call can be repeated, and also works
 * while an import has paused the controllers. Shows progress on standard error.
 */
export async function copyImages(connection: ConnectionFlags, flags: ImageFlags): Promise<ImageReport> {
  using control = connect(connection);
  const client = clientBeside(control, ImagesService);
  let root = "k3s's data directory";
  try {
    const dataDir = oldDataDir();
    root = join(dataDir, 'agent/containerd');
    const images = await readOldImages(root);
    if (images.length === 0) return { copied: [], failed: [] };
    const oldNode = flags.oldNode ?? (await oldNodeName(dataDir));
    if (flags.oldNodes?.includes(oldNode) === false)
      throw new Error(`this machine's node ${oldNode} is not in the export`);
    const nodes = await retrying(() => apiOf(control).items(resources.nodes));
    if (nodes.length === 0) throw new Error('the cluster has no nodes');
    const names = nodes.map(({ metadata }) => metadata.name ?? '');
    const planned = planImages(images, await readUsers(control), names, await findSuccessor(dataDir, nodes, flags));
    const due = planned.filter(({ isUsed }) => isUsed || !flags.onlyUsed);
    return await sendAll(root, due, await kubeletsOf(connection, control, client, nodes));
  } catch (error) {
    const reason = `not copied: ${errorMessage(error)}. To try again, ${repeat}`;
    return { copied: [], failed: [{ image: `the images in ${root}`, reason, isNeeded: false }] };
  }
}

/** Writes the failures to standard error. */
export function tellImages({ failed }: ImageReport): void {
  for (const { image, reason } of failed) process.stderr.write(`Warning: ${escapeControls(`${image}: ${reason}`)}\n`);
}
