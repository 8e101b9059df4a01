import { keyOf } from '../../apimachinery/object-key.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../apimachinery/types/resources.ts';
import { boundByController, isBound, isReservedFor, selectedNode } from '../../apimachinery/volume-match.ts';
import type { InformerHandler } from '../../client/informer.ts';
import type { Clock } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import { nodeMatchesVolume } from '../../volumes/directories/rules/node-match.ts';
import type { Cycle, Reservation } from '../plugin.ts';
import type { ClaimBinding } from './assumed-bindings.ts';

const bindTimeoutMs = 600_000;
/** For the deletion of the pod or its node; changes of claims and volumes are seen at once. */
const pollIntervalMs = 1000;

interface WrittenBinding extends ClaimBinding {
  readonly writtenAt: number;
}

const versionOf = ({ metadata }: KubernetesObject): number => Number(metadata?.resourceVersion);

function bindingFailed(cause: unknown): never {
  throw new Error(`running PreBind plugin "VolumeBinding": binding volumes: ${errorMessage(cause)}`, { cause });
}

/** Holds the bindings for a pod, writes them, and waits until the volume controller has completed them. */
export function reserveBindings(cycle: Cycle, bindings: readonly ClaimBinding[]): Reservation {
  const { assumedBindings } = cycle.cache;
  const all = bindings.map((binding) => assumedBindings.assume(binding, cycle.pod.uid));
  const written: WrittenBinding[] = [];
  const release = (): void => {
    for (const assumed of all) assumedBindings.release(assumed, cycle.pod.uid);
  };
  return {
    async beforeBind() {
      for (const assumed of all) {
        assumed.written ??= writeBinding(cycle, assumed).then(versionOf, bindingFailed);
        written.push({ ...assumed, writtenAt: await assumed.written });
      }
    },
    untilReady: (clock, signal) => untilBound(cycle, written, clock, signal).then(release, bindingFailed),
    waitsFor() {
      const unbound = bindings.filter(({ claim }) => !isBound(cycle.listers.claims.lister.get(keyOf(claim)) ?? claim));
      return `a volume for PersistentVolumeClaim ${unbound.map(({ claim }) => claim.metadata.name).join(', ')}`;
    },
    release,
  };
}

async function writeBinding({ client }: Cycle, { claim, volume, nodeName }: ClaimBinding): Promise<KubernetesObject> {
  const { namespace = '', name = '', uid, resourceVersion, annotations } = claim.metadata;
  if (volume === undefined) {
    if (annotations?.[selectedNode] === nodeName) return claim;
    const metadata = { annotations: { [selectedNode]: nodeName }, resourceVersion };
    return client.patch(persistentvolumeclaims, { namespace, name }, { metadata }, { type: 'merge' });
  }
  if (volume.spec.claimRef !== undefined) return volume;
  const patch = {
    metadata: { annotations: { [boundByController]: 'yes' }, resourceVersion: volume.metadata.resourceVersion },
    spec: { claimRef: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid, resourceVersion } },
  };
  return client.patch(persistentvolumes, { name: keyOf(volume) }, patch, { type: 'merge' });
}

/** Whether the pod can use the claim on its node. Throws when waiting is in vain. */
function isComplete({ pod, cache, listers }: Cycle, binding: WrittenBinding): boolean {
  const nodeName = cache.nodeNameOf(pod.uid);
  if (nodeName === undefined) throw new Error('pod does not exist any more');
  const node = cache.node(nodeName)?.node;
  if (node === undefined) throw new Error(`failed to get node "${nodeName}": node "${nodeName}" not found`);
  const { name, uid } = binding.claim.metadata;
  const claim = listers.claims.lister.get(keyOf(binding.claim));
  if (claim === undefined || claim.metadata.uid !== uid) throw new Error(`persistentvolumeclaim "${name}" not found`);
  if (claim.metadata.deletionTimestamp !== undefined)
    throw new Error(`persistentvolumeclaim "${name}" is being deleted`);
  if (isBound(claim)) {
    const volume = listers.volumes.lister.get(claim.spec.volumeName ?? '');
    if (volume !== undefined && !nodeMatchesVolume(node, volume))
      throw new Error(
        `pv "${keyOf(volume)}" node affinity doesn't match node "${nodeName}": no matching NodeSelectorTerms`,
      );
    return volume !== undefined;
  }
  if (binding.volume !== undefined) {
    const volume = listers.volumes.lister.get(keyOf(binding.volume));
    if (volume === undefined || (versionOf(volume) >= binding.writtenAt && !isReservedFor(volume.spec.claimRef, claim)))
      throw new Error(`ClaimRef got reset for pv "${keyOf(binding.volume)}"`);
    if (volume.metadata.deletionTimestamp !== undefined) throw new Error(`pv "${keyOf(volume)}" is being deleted`);
  } else if (versionOf(claim) >= binding.writtenAt && claim.metadata.annotations?.[selectedNode] !== nodeName) {
    // A provisioner removes the annotation to ask for another node.
    const hasAnnotations = Object.keys(claim.metadata.annotations ?? {}).length > 0;
    throw new Error(`${hasAnnotations ? 'provisioning failed' : 'selectedNode annotation reset'} for PVC "${name}"`);
  }
  return false;
}

async function untilBound(
  cycle: Cycle,
  bindings: readonly WrittenBinding[],
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const deadline = clock.elapsed() + bindTimeoutMs;
  const uids = new Set(bindings.map(({ claim }) => claim.metadata.uid));
  let resume: (() => void) | undefined;
  const wake = (): void => resume?.();
  const wakeFor = <T>(claimUidOf: (object: T) => string | undefined): InformerHandler<T> => {
    const changed = (object: T): void => {
      if (uids.has(claimUidOf(object))) wake();
    };
    return { onAdd: changed, onUpdate: changed, onDelete: changed };
  };
  const handlers = [
    cycle.listers.claims.addHandler(wakeFor(({ metadata }) => metadata.uid)),
    cycle.listers.volumes.addHandler(wakeFor(({ spec }) => spec.claimRef?.uid)),
  ];
  signal.addEventListener('abort', wake);
  try {
    for (;;) {
      signal.throwIfAborted();
      const [pending] = bindings.filter((binding) => !isComplete(cycle, binding));
      if (pending === undefined) return;
      if (clock.elapsed() >= deadline)
        throw new Error(`timed out waiting for PVC "${pending.claim.metadata.name}" to be bound`);
      const cancelPoll = clock.after(pollIntervalMs, wake);
      await new Promise<void>((resolve) => {
        resume = resolve;
      });
      cancelPoll();
    }
  } finally {
    signal.removeEventListener('abort', wake);
    for (const remove of handlers) remove();
  }
}
