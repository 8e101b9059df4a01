import { isApiError } from '../../apimachinery/api-error.ts';
import { unitsOf } from '../../apimachinery/quantity.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { isRuntimeError, type RpcCode } from '../../host/runtime-error.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { KubeletEvents } from '../events.ts';
import type { VolumeRequest } from '../volumes/plugin.ts';

/** Conditions of a claim that end with its growth. */
const resizeConditions = new Set(['Resizing', 'FileSystemResizePending', 'ControllerResizeError', 'NodeResizeError']);
/** In any other state the driver's resizer has the next move. An older resizer sets none. */
const statesOfNode = [undefined, 'NodeResizePending', 'NodeResizeInProgress'];
/** The driver may still be at work. */
const uncertainCodes: readonly RpcCode[] = [
  'Canceled',
  'DeadlineExceeded',
  'Unavailable',
  'ResourceExhausted',
  'Aborted',
];
/** Another try with the same size would fail too. */
const infeasibleCodes: readonly RpcCode[] = ['InvalidArgument', 'OutOfRange', 'NotFound'];

const stateOf = ({ status }: PersistentVolumeClaim): string | undefined =>
  status?.allocatedResourceStatuses?.['storage'];

function statusAfterSuccess({ status }: PersistentVolumeClaim, size: string): object {
  const conditions = status?.conditions?.filter(({ type }) => !resizeConditions.has(type)) ?? [];
  return {
    capacity: { storage: size },
    conditions: conditions.length === 0 ? null : conditions,
    allocatedResourceStatuses: null,
  };
}

/** Undefined: the claim stays as it is. */
function statusAfterFailure(claim: PersistentVolumeClaim, error: unknown): object | undefined {
  if (!isRuntimeError(error) || uncertainCodes.includes(error.code)) return undefined;
  const { conditions = [], allocatedResources } = claim.status ?? {};
  const before = conditions.find(({ type }) => type === 'NodeResizeError');
  // The resizer takes up a changed request only once this one is given up.
  const isOutdated =
    before !== undefined &&
    unitsOf(claim.spec.resources?.requests?.['storage']) !== unitsOf(allocatedResources?.['storage']);
  const isInfeasible = stateOf(claim) !== undefined && (infeasibleCodes.includes(error.code) || isOutdated);
  const condition = {
    type: 'NodeResizeError',
    status: 'True',
    lastTransitionTime: before?.lastTransitionTime ?? formatTime(new Date()),
    message: `failed to expand pvc with ${error.message}`,
  };
  return {
    conditions: [...conditions.filter((one) => one !== before), condition],
    ...(isInfeasible && { allocatedResourceStatuses: { storage: 'NodeResizeInfeasible' } }),
  };
}

interface NodeExpansionOptions {
  readonly client: ApiClient;
  readonly events: KubeletEvents;
  readonly nodeName: string;
}

/** Calls NodeExpandVolume. Resolves to false if the driver has no such step. */
type Expand = (bytes: number) => Promise<boolean>;

/** The node's part in the growth of one published volume, and its record in the claim's status. */
export class NodeExpansion {
  readonly #options: NodeExpansionOptions;
  /** The size that the volume is known to have on this node. */
  #bytes: number | undefined;

  constructor(options: NodeExpansionOptions) {
    this.#options = options;
  }

  /** Never rejects: the pod can do without the new size, and its next sync tries again. */
  async sync({ pod, claim, persistent }: VolumeRequest, expand: Expand): Promise<void> {
    const size = persistent?.spec.capacity?.['storage'];
    const before = claim?.status?.capacity?.['storage'];
    if (claim === undefined || size === undefined || before === undefined) return;
    this.#bytes ??= unitsOf(before);
    const isRecorded = unitsOf(size) <= unitsOf(before);
    // Each node expands a shared volume, and the first records that in the claim.
    const isBehind = claim.spec.accessModes?.includes('ReadWriteMany') === true && unitsOf(size) > this.#bytes;
    if ((isRecorded && !isBehind) || !statesOfNode.includes(stateOf(claim))) return;
    const { events, nodeName } = this.#options;
    const volume = `volume ${JSON.stringify(persistent?.metadata.name)}`;
    try {
      const wasCalled = await (isRecorded ? expand(unitsOf(size)) : this.#expandAndRecord(claim, size, expand));
      this.#bytes = unitsOf(size);
      if (!wasCalled) return;
      const text = `MountVolume.NodeExpandVolume succeeded for ${volume} ${nodeName}`;
      events.pod(pod, 'Normal', 'FileSystemResizeSuccessful', text);
      events.claim(claim, 'Normal', 'FileSystemResizeSuccessful', text);
    } catch (error) {
      // Another pod's sync, or the resizer, has changed the claim.
      if (isApiError(error, 'Conflict')) return;
      events.pod(
        pod,
        'Warning',
        'VolumeResizeFailed',
        `NodeExpandVolume.NodeExpandVolume failed for ${volume} : ${errorMessage(error)}`,
      );
    }
  }

  async #expandAndRecord(read: PersistentVolumeClaim, size: string, expand: Expand): Promise<boolean> {
    const inProgress = { allocatedResourceStatuses: { storage: 'NodeResizeInProgress' } };
    const claim = stateOf(read) === 'NodeResizePending' ? await this.#patchStatus(read, inProgress) : read;
    const wasCalled = await expand(unitsOf(size)).catch(async (error: unknown) => {
      const status = statusAfterFailure(claim, error);
      if (status !== undefined) await this.#patchStatus(claim, status);
      throw error;
    });
    await this.#patchStatus(claim, statusAfterSuccess(claim, size));
    return wasCalled;
  }

  #patchStatus({ metadata }: PersistentVolumeClaim, status: object): Promise<PersistentVolumeClaim> {
    const { namespace = '', name = '', resourceVersion } = metadata;
    const patch = { metadata: { resourceVersion }, status };
    return this.#options.client.patch(persistentvolumeclaims, { namespace, name }, patch, {
      type: 'merge',
      subresource: 'status',
    });
  }
}
