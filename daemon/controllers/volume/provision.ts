import { dirname } from 'node:path';
import { isApiError } from '../../apimachinery/api-error.ts';
import { causeDetails } from '../../apimachinery/balsa/event-cause.ts';
import type { Node, PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumeclaims, persistentvolumes } from '../../apimachinery/types/resources.ts';
import type { StorageClass } from '../../apimachinery/types/storage-v1.ts';
import {
  allowsNode,
  classOf,
  noProvisioner,
  selectedNode,
  storageProvisioner,
} from '../../apimachinery/volume-match.ts';
import type { EventDetails } from '../../client/event-recorder.ts';
import {
  asReplicated,
  chooseDirectory,
  describeUnknownParameters,
  firstFillOf,
  localPathVolume,
  provisionerFor,
  standInAdvice,
  unsupportedByLocalPath,
  volumeTypeOf,
  whySizeIsRefused,
} from '../../volumes/directories/leader/index.ts';
import { freeBytesOf } from '../../volumes/directories/rules/free-space.ts';
import { whyMountOptionsAreRefused } from '../../volumes/directories/rules/mount-options.ts';
import { enforceSizeAnnotation, sizeOf } from '../../volumes/directories/rules/size.ts';
import {
  directoryOf,
  firstGeneration,
  localPathOf,
  localPathProvisioner,
  localPathRootOf,
  makeRequestAnnotation,
  volumesDirectoryIn,
} from '../../volumes/directories/rules/volume.ts';
import { withOperation } from '../../volumes/operations/rules/operation-writes.ts';
import {
  classEnforcesSize,
  replicatesVolumes,
  whyClusterCannotReplicate,
  whyReplicasAreRefused,
} from '../../volumes/replication/rules/placement.ts';
import { whyNodeHoldsNoCopy } from '../../volumes/replication/rules/report.ts';
import type { ControllerContext } from '../controller-context.ts';

function reportFailure(
  context: ControllerContext,
  claim: PersistentVolumeClaim,
  message: string,
  details?: EventDetails,
): void {
  context.event(persistentvolumeclaims, claim, 'Warning', 'ProvisioningFailed', message, details);
}

/** Hands a claim to the provisioner of its class. `node`: the one that the scheduler has selected. */
export async function provision(
  context: ControllerContext,
  claim: PersistentVolumeClaim,
  storageClass: StorageClass | undefined,
  node: Node | undefined,
): Promise<void> {
  if (storageClass === undefined) {
    const message = `storageclass.storage.k8s.io "${classOf(claim)}" not found`;
    return reportFailure(context, claim, message);
  }
  const provisioner = await provisionerFor(context, claim, storageClass);
  if (provisioner.startsWith('kubernetes.io/')) {
    const instead =
      provisioner === noProvisioner ? 'create a PersistentVolume for the claim' : 'use the class of a CSI driver';
    const message = `no volume plugin matched name: ${provisioner}; ${instead}`;
    return reportFailure(context, claim, message);
  }
  if (claim.metadata.annotations?.[storageProvisioner] !== provisioner) {
    const annotations = {
      ...claim.metadata.annotations,
      'volume.beta.kubernetes.io/storage-provisioner': provisioner,
      [storageProvisioner]: provisioner,
    };
    await context.client.update(persistentvolumeclaims, {
      ...claim,
      metadata: { ...claim.metadata, annotations },
    });
  }
  if (provisioner === localPathProvisioner) return provisionLocalPath(context, claim, storageClass, node);
  const message = `Waiting for a volume to be created either by the external provisioner '${provisioner}' or manually by the system administrator. If volume creation is delayed, please verify that the provisioner is running and correctly registered.`;
  const advice = standInAdvice(context, provisioner);
  context.event(persistentvolumeclaims, claim, 'Normal', 'ExternalProvisioning', message + advice);
}

/** As upstream's provisioners do, asks for another node by removing the one that was selected. */
async function reschedule(context: ControllerContext, claim: PersistentVolumeClaim, message: string): Promise<void> {
  reportFailure(context, claim, message);
  const { [selectedNode]: _, ...annotations } = claim.metadata.annotations ?? {};
  // The claim may just have been handed to this provisioner. That write brings it here again.
  if (annotations[storageProvisioner] !== localPathProvisioner) return;
  await context.client.update(persistentvolumeclaims, { ...claim, metadata: { ...claim.metadata, annotations } });
}

async function provisionLocalPath(
  context: ControllerContext,
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
  node: Node | undefined,
): Promise<void> {
  if (context.settings.withoutLocalPath) {
    const message = 'the local-path provisioner is turned off by --disable; use another StorageClass';
    return reportFailure(context, claim, message, causeDetails('NotOffered'));
  }
  const unsupported = unsupportedByLocalPath(claim);
  if (unsupported !== undefined) {
    const message = `${localPathProvisioner} does not support ${unsupported}: it makes directories that are empty, clones of a claim, or from a backup. Use the class of a CSI driver`;
    return reportFailure(context, claim, message, causeDetails('NotOffered'));
  }
  const type = volumeTypeOf(claim, storageClass);
  if (type === undefined) {
    const message =
      'the annotations volumeType of the claim and defaultVolumeType of its class must be "local" or "hostPath"';
    return reportFailure(context, claim, message);
  }
  // The claim's user can select a node, as the scheduler does.
  const selected = claim.metadata.annotations?.[selectedNode];
  if (selected !== undefined && !allowsNode(storageClass, node))
    return reschedule(context, claim, `the selected node is not in the allowedTopologies of ${classOf(claim)}`);
  // A mistyped parameter would give a volume on another disk, or without its second copy. But a class of Rancher's
  // provisioner may have parameters such as `pathPattern`, which only name the directory.
  const unknownParameters = describeUnknownParameters(storageClass);
  if (unknownParameters !== undefined && storageClass.provisioner === localPathProvisioner) {
    const message = `${unknownParameters}: delete the class, and create it again with those parameters only`;
    return reportFailure(context, claim, message);
  }
  const refusal =
    whyReplicasAreRefused(storageClass) ??
    whySizeIsRefused(storageClass) ??
    whyMountOptionsAreRefused(storageClass.mountOptions);
  if (refusal !== undefined) return reportFailure(context, claim, refusal);
  if (selected !== undefined && replicatesVolumes(storageClass)) {
    const obstacle =
      whyClusterCannotReplicate(context.informer(nodes).lister.list(), storageClass) ??
      (node === undefined ? `node ${selected} does not exist` : whyNodeHoldsNoCopy(node));
    if (obstacle !== undefined) return reschedule(context, claim, obstacle);
  }
  const root = node && localPathRootOf(node);
  const chosen = await chooseDirectory(context, claim, storageClass);
  if (chosen.problem !== undefined) {
    reportFailure(context, claim, chosen.problem);
    // Nothing watches the ConfigMap, so the claim is retried.
    throw new Error(chosen.problem);
  }
  const parent = volumesDirectoryIn(chosen.directory) ?? root ?? context.settings.localPathDirectory;
  const volume = localPathVolume(claim, storageClass, parent, type);
  if (volume === undefined) {
    const message = 'configuration error, no node was specified: the class must wait for the first consumer';
    return reportFailure(context, claim, message, causeDetails('NoNodeSelected'));
  }
  if (node !== undefined && classEnforcesSize(storageClass)) {
    const directory = dirname(directoryOf(volume) ?? '');
    if ((freeBytesOf(node, directory) ?? Number.POSITIVE_INFINITY) < sizeOf(volume))
      return reschedule(context, claim, `node ${node.metadata.name} does not have enough free space in ${directory}`);
  }
  const { operation, problem } = await firstFillOf(context.client, claim, localPathOf(volume)!);
  if (problem !== undefined) return reportFailure(context, claim, problem);
  const order = { [makeRequestAnnotation]: String(firstGeneration) };
  const size = classEnforcesSize(storageClass) && { [enforceSizeAnnotation]: 'true' };
  const metadata = { ...volume.metadata, annotations: { ...volume.metadata.annotations, ...size, ...order } };
  try {
    const plain = { ...volume, metadata };
    const ordered = replicatesVolumes(storageClass) ? asReplicated(plain) : plain;
    await context.client.create(persistentvolumes, operation ? withOperation(ordered, operation) : ordered);
    const message = `Successfully provisioned volume ${volume.metadata.name}`;
    context.event(persistentvolumeclaims, claim, 'Normal', 'ProvisioningSucceeded', message);
    if (unknownParameters !== undefined)
      context.event(persistentvolumeclaims, claim, 'Warning', 'FieldIgnored', `${unknownParameters}, without effect`);
  } catch (error) {
    if (!isApiError(error, 'AlreadyExists')) throw error;
  }
}
