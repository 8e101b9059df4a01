import { equalJson } from '../../apimachinery/json-value.ts';
import { apiReferenceOf, isMirrorPod, mirrorAnnotation } from '../../apimachinery/mirror-pod.ts';
import { isReservedNodeLabel } from '../../apimachinery/node-labels.ts';
import type { CertificateSigningRequest } from '../../apimachinery/types/certificates-v1.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim, Pod } from '../../apimachinery/types/core-v1.ts';
import type { ResourceSlice } from '../../apimachinery/types/resource-v1.ts';
import { absenceAnnotation } from '../../node-loss/rules/node-loss.ts';
import { grownAnnotation, growRequestAnnotation } from '../../volumes/directories/rules/size.ts';
import {
  generationAnnotation,
  generationOf,
  localPathOf,
  makeRequestAnnotation,
  makeRequestOf,
} from '../../volumes/directories/rules/volume.ts';
import { changedReplicationAnnotations } from '../../volumes/replication/rules/node-rights.ts';
import { replicationAnnotation } from '../../volumes/replication/rules/record.ts';
import { nodeNameOf } from '../authorization/node.ts';
import type { Registry } from '../registry/registry.ts';
import { forbidden, notFound } from '../status-errors.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal, type StoredTarget } from './admission.ts';
import { requestedSubject } from './certificates.ts';

/** A kubelet writes its own node, its own lease, and pods bound to it; nothing of other nodes. */
export function nodeRestriction(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'NodeRestriction',
    operations: ['CREATE', 'UPDATE', 'DELETE'],
    seesAll: true,
    resources: [
      'nodes',
      'pods',
      'leases.coordination.k8s.io',
      'csinodes.storage.k8s.io',
      'resourceslices.resource.k8s.io',
      'persistentvolumeclaims',
      'persistentvolumes',
      'certificatesigningrequests.certificates.k8s.io',
      'podcertificaterequests.certificates.k8s.io',
    ],
    screen: requireOwn,
    admit(request) {
      const node = nodeNameOf(request.identity);
      if (node === undefined) return;
      if (node === '') throw refusal(request, `could not determine node from user "${request.identity.name}"`);
      const { resource } = request.row.handle;
      if (resource === 'nodes') checkNode(request, node, registry());
      else if (resource === 'leases') checkLease(request, node);
      else if (resource === 'csinodes') checkCsiNode(request, node);
      else if (resource === 'resourceslices') checkResourceSlice(request, node);
      else if (resource === 'pods') checkPod(request, node, registry());
      else if (resource === 'persistentvolumeclaims') checkClaim(request, node);
      else if (resource === 'persistentvolumes') checkVolume(request, node);
      else if (resource === 'certificatesigningrequests') checkSigningRequest(request, node);
      checkFinalizers(request, node);
    },
  };
}

/** The Node authorizer lets a node address any pod's status and deletion, and any Node. */
function requireOwn({ identity, row, name, old, operation }: StoredTarget): void {
  const node = nodeNameOf(identity);
  if (node === undefined || row.handle.group !== '') return;
  const refuse = (why: string) => forbidden(row.handle, name, `node ${JSON.stringify(node)} ${why}`);
  if (row.handle.resource === 'nodes' && name !== node)
    throw refuse(`is not allowed to modify node ${JSON.stringify(name)}`);
  if (row.handle.resource === 'pods' && (old as Pod).spec?.nodeName !== node) {
    const what = operation === 'DELETE' ? 'delete pods' : 'update pod status for pods';
    throw refuse(`can only ${what} with spec.nodeName set to itself`);
  }
}

/** No kubelet uses finalizers. With one, a node could outlast its removal, or keep a namespace from being deleted. */
function checkFinalizers(request: AdmissionRequest, node: string): void {
  const { object, old } = request;
  if (object === undefined || equalJson(object.metadata?.finalizers ?? [], old?.metadata?.finalizers ?? [])) return;
  throw refusal(request, `node "${node}" is not allowed to modify finalizers`);
}

const ofResizing: ReadonlySet<string> = new Set([
  'capacity',
  'conditions',
  'allocatedResources',
  'allocatedResourceStatuses',
]);

function checkClaim(request: AdmissionRequest, node: string): void {
  if (request.subresource !== 'status') throw refusal(request, 'may only update PVC status');
  const [claim, old] = [request.object, request.old] as [PersistentVolumeClaim, PersistentVolumeClaim];
  if (
    equalJson(claim.metadata, old.metadata, new Set(['managedFields'])) &&
    equalJson(claim.status ?? {}, old.status ?? {}, ofResizing)
  )
    return;
  throw refusal(
    request,
    `node "${node}" is not allowed to update fields other than status.quantity and status.conditions`,
  );
}

const ofLocalPath: ReadonlySet<string> = new Set([generationAnnotation, makeRequestAnnotation, grownAnnotation]);

/** The node authorizer decides which volumes a node may write. A node may raise a volume's generation, and mark a request as done. */
function checkVolume(request: AdmissionRequest, node: string): void {
  if (request.subresource !== 'status') return;
  const [volume, old] = [request.object, request.old] as [PersistentVolume, PersistentVolume];
  const [now = {}, before = {}] = [volume.metadata.annotations, old.metadata.annotations];
  // The plugin ReplicationRecord checks these.
  const ofReplication = new Set(changedReplicationAnnotations(volume, old));
  const isStandby = replicationAnnotation in before && localPathOf(old)?.node !== node;
  if (isStandby && !(equalJson(now, before, ofReplication) && equalJson(volume.status ?? {}, old.status ?? {})))
    throw refusal(request, `node "${node}" is not the volume's node, and may report only on its own copy`);

  if (
    equalJson(volume.metadata, old.metadata, new Set(['managedFields', 'annotations'])) &&
    equalJson(now, before, new Set([...ofLocalPath, ...ofReplication])) &&
    [before[grownAnnotation], before[growRequestAnnotation] ?? before[grownAnnotation]].includes(
      now[grownAnnotation],
    ) &&
    generationOf(volume) >= generationOf(old) &&
    [0, makeRequestOf(old)].includes(makeRequestOf(volume)) &&
    equalJson(volume.status ?? {}, old.status ?? {}, new Set(['reason', 'message']))
  )
    return;
  throw refusal(request, `node "${node}" is not allowed to update fields other than status.reason and status.message`);
}

const kubeletSigners = ['kubernetes.io/kubelet-serving', 'kubernetes.io/kube-apiserver-client-kubelet'];

function checkSigningRequest(request: AdmissionRequest, node: string): void {
  if (request.operation !== 'CREATE') return;
  if (!kubeletSigners.includes((request.object as CertificateSigningRequest).spec.signerName)) return;
  if (requestedSubject(request).commonNames[0] === `system:node:${node}`) return;
  throw refusal(request, `can only create a node CSR with CN=system:node:${node}`);
}

function checkLease({ row, namespace, name, object, operation }: AdmissionRequest, node: string): void {
  const refuse = (why: string) => forbidden(row.handle, name, why);
  if (namespace !== 'kube-node-lease') throw refuse(`can only access leases in the "kube-node-lease" system namespace`);
  const actual = operation === 'CREATE' ? (object?.metadata?.name ?? name) : name;
  if (actual !== node) throw refuse(`can only access node lease with the same name as the requesting node`);
}

function checkCsiNode({ row, name, object, operation }: AdmissionRequest, node: string): void {
  const actual = operation === 'CREATE' ? (object?.metadata?.name ?? name) : name;
  if (actual === node) return;
  throw forbidden(
    row.handle,
    actual || (object?.metadata?.generateName ?? ''),
    'can only access CSINode with the same name as the requesting node',
  );
}

/** Updates are the node authorizer's business. */
function checkResourceSlice({ row, name, object, old, operation }: AdmissionRequest, node: string): void {
  if (operation === 'UPDATE') return;
  const slice = (object ?? old) as ResourceSlice;
  if (slice.spec?.nodeName === node) return;
  const verb = operation === 'CREATE' ? 'create' : 'delete';
  const why = `can only ${verb} ResourceSlice with the same NodeName as the requesting node`;
  throw forbidden(row.handle, name || (slice.metadata?.name ?? ''), why);
}

const hostnameLabel = 'kubernetes.io/hostname';

function checkNode({ row, name, object, old, operation }: AdmissionRequest, node: string, registry: Registry): void {
  const target = operation === 'CREATE' ? (object?.metadata?.name ?? name) : name;
  const refuse = (why: string) =>
    forbidden(row.handle, target || (object?.metadata?.generateName ?? ''), `node ${JSON.stringify(node)} ${why}`);
  if (target !== node) throw refuse(`is not allowed to modify node ${JSON.stringify(target)}`);
  if (operation === 'DELETE') return;
  const next = object as Node;
  const before = old as Node | undefined;
  if (next.spec?.configSource !== undefined && !equalJson(next.spec.configSource, before?.spec?.configSource)) {
    const what = before
      ? 'update configSource to a new non-nil configSource'
      : 'create pods with a non-nil configSource';
    throw refuse(`is not allowed to ${what}`);
  }
  if (operation === 'UPDATE' && !equalJson(next.spec?.taints ?? [], before?.spec?.taints ?? [])) {
    throw refuse('is not allowed to modify taints');
  }
  if (
    operation === 'UPDATE' &&
    !equalJson(next.metadata?.ownerReferences ?? [], before?.metadata?.ownerReferences ?? [])
  ) {
    throw refuse('is not allowed to modify ownerReferences');
  }
  // With a made-up absence, a node could draw running replicas, and so their Secrets, to itself.
  const absence = next.metadata?.annotations?.[absenceAnnotation];
  if (absence !== undefined && absence !== before?.metadata?.annotations?.[absenceAnnotation]) {
    throw refuse(`is not allowed to modify the annotation ${absenceAnnotation}`);
  }
  const changed = new Set<string>();
  const labels = next.metadata?.labels ?? {};
  const oldLabels = before?.metadata?.labels ?? {};
  for (const key of new Set([...Object.keys(labels), ...Object.keys(oldLabels)])) {
    if (labels[key] !== oldLabels[key] && isReservedNodeLabel(key)) changed.add(key);
  }
  // Pods and local volumes are pinned to a node by this label.
  const hostname = labels[hostnameLabel] ?? node;
  if (hostname !== node && hostname !== oldLabels[hostnameLabel] && registry.objects.cached(row, hostname)) {
    throw refuse(`is not allowed to set ${hostnameLabel} to the name of another node`);
  }
  if (changed.size === 0) return;
  const list = [...changed].sort().join(', ');
  if (operation === 'CREATE') throw refuse(`is not allowed to set the following labels: ${list}`);
  throw forbidden(row.handle, target, `is not allowed to modify labels: ${list}`);
}

/** A mirror pod belongs to its node and needs nothing that others keep in the API. */
function wrongInMirror(pod: Pod, node: string, registry: Registry): string | undefined {
  const { metadata, spec } = pod;
  const quoted = JSON.stringify(node);
  const onlyWith = (what: string) => `node ${quoted} can only create pods with ${what} set to itself`;
  if (spec.nodeName !== node) return onlyWith('spec.nodeName');
  const owners = metadata.ownerReferences ?? [];
  if (owners.length > 1) return onlyWith('a single owner reference');
  const [owner] = owners;
  if (owner?.apiVersion !== 'v1' || owner.kind !== 'Node' || owner.name !== node) {
    return onlyWith('an owner reference');
  }
  if (owner.controller !== true) return onlyWith('a controller owner reference');
  if (owner.blockOwnerDeletion === true) {
    return `node ${quoted} must not set blockOwnerDeletion on an owner reference`;
  }
  const nodes = registry.require('', 'v1', 'nodes');
  const uid = registry.objects.cached(nodes, node)?.object.metadata?.uid;
  if (uid === undefined) throw notFound(nodes.handle, node);
  if (owner.uid !== uid) return `node ${node} UID mismatch: expected ${owner.uid} got ${uid}`;
  const referred = apiReferenceOf(pod);
  return referred && `node ${quoted} can not create pods that reference ${referred}`;
}

function checkPod(request: AdmissionRequest, node: string, registry: Registry): void {
  const { row, namespace, name, object, old, operation, subresource } = request;
  const pod = object as Pod | undefined;
  const refuse = (why: string) => forbidden(row.handle, name || (pod?.metadata?.name ?? ''), why);
  if (!['', 'status', 'eviction'].includes(subresource)) {
    throw refuse(`unexpected pod subresource "${subresource}", only 'status' and 'eviction' are allowed`);
  }
  if (subresource === 'eviction') {
    const evicted = registry.objects.cached(row, `${namespace}/${name}`)?.object as Pod | undefined;
    if (evicted === undefined) throw notFound(row.handle, name);
    if (evicted.spec.nodeName === node) return;
    throw refuse(`node ${node} can only evict pods with spec.nodeName set to itself`);
  }
  if (operation === 'CREATE') {
    if (!isMirrorPod(pod!))
      throw refuse(
        `pod does not have ${JSON.stringify(mirrorAnnotation)} annotation, node ${JSON.stringify(node)} can only create mirror pods`,
      );
    const wrong = wrongInMirror(pod!, node, registry);
    if (wrong !== undefined) throw refuse(wrong);
    return;
  }
  // Again, for a pod that cannot be read, which is deleted without screening.
  if (operation === 'DELETE') {
    requireOwn({ ...request, operation, old: old! });
    return;
  }
  if (subresource === '') {
    throw refuse(`unexpected operation "${operation}", node "${node}" can only create and delete mirror pods`);
  }
  const existing = old as Pod;
  if (!equalJson(pod?.metadata?.labels ?? {}, existing.metadata?.labels ?? {})) {
    throw refuse(`node ${JSON.stringify(node)} cannot update labels through pod status`);
  }
  // The node may read the claims that these name. The spelling is upstream's.
  if (!equalJson(pod?.status?.resourceClaimStatuses ?? [], existing?.status?.resourceClaimStatuses ?? [])) {
    throw refuse(`node ${JSON.stringify(node)} cannot update resource claim statues`);
  }
  if (!equalJson(pod?.status?.extendedResourceClaimStatus, existing?.status?.extendedResourceClaimStatus)) {
    throw refuse(`node ${JSON.stringify(node)} cannot update extended resource claim status`);
  }
}
