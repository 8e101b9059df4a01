import type { Claim } from '../../../proto/generated/dra/v1/api.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import {
  awaitsClaim,
  claimNameOf,
  deviceId,
  isReservedFor,
  type NodeOperation,
  ownerProblem,
  skipsOperation,
} from '../../apimachinery/resource-claims.ts';
import type { Container, Pod, PodResourceClaim } from '../../apimachinery/types/core-v1.ts';
import { resourceclaims } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { KeyedMutex } from '../../lib/mutex.ts';
import { uidOf } from '../container/labels.ts';
import type { DraDrivers } from './dra-drivers.ts';
import type { PreparedClaim, PreparedClaims, PreparedDevice } from './prepared-claims.ts';

/** The devices that a container gets from one ResourceClaim. */
export interface ClaimedDevices {
  readonly claim: Claim;
  readonly devices: readonly PreparedDevice[];
}

/** The drivers that need the call for any of the claim's devices. */
const driversOf = ({ allocated }: PreparedClaim, operation: NodeOperation): string[] => [
  ...new Set(allocated.filter((one) => !skipsOperation(one, operation)).map(({ driver }) => driver)),
];

/** Has DRA drivers prepare a claim's devices before its first pod on this node starts, and unprepare them after the last. */
export class ClaimManager {
  readonly #client: Pick<ApiClient, 'get'>;
  readonly #drivers: DraDrivers;
  readonly #prepared: PreparedClaims;
  /** Uids of the claims prepared since the daemon started. What the file says of others may not have survived a reboot. */
  readonly #fresh = new Set<string>();
  readonly #locks = new KeyedMutex();

  constructor(client: Pick<ApiClient, 'get'>, drivers: DraDrivers, prepared: PreparedClaims) {
    this.#client = client;
    this.#drivers = drivers;
    this.#prepared = prepared;
  }

  /** Prepares all claims of a pod, before its sandbox is created. Rejects with what the pod has to wait for. */
  async prepare(pod: Pod, signal?: AbortSignal): Promise<void> {
    for (const entry of pod.spec.resourceClaims ?? []) {
      if (awaitsClaim(pod, entry)) throw new Error(`the ResourceClaim for ${entry.name} is not created yet`);
      const name = claimNameOf(pod, entry);
      if (name === undefined) continue;
      const wanted = this.#find(pod, name) ?? (await this.#read(pod, entry, name));
      await this.#locks.run(wanted.claim.uid, () => this.#prepareClaim(wanted, uidOf(pod), signal));
    }
  }

  /** The CDI devices of a container. One that restarts in its sandbox needs neither the API nor the driver. */
  async cdiDevices(pod: Pod, container: Container, signal?: AbortSignal): Promise<string[]> {
    if (!container.resources?.claims?.length) return [];
    const isPrepared = (entry: PodResourceClaim): boolean =>
      this.#find(pod, claimNameOf(pod, entry))?.devices !== undefined;
    if (!pod.spec.resourceClaims?.every(isPrepared)) await this.prepare(pod, signal);
    const devices = this.devicesOf(pod, container).flatMap((claimed) => claimed.devices);
    return [...new Set(devices.flatMap(({ cdiDeviceIds }) => cdiDeviceIds))];
  }

  /** The prepared devices that the container's `resources.claims` name. */
  devicesOf(pod: Pod, container: Container): ClaimedDevices[] {
    return (pod.spec.resourceClaims ?? []).flatMap((entry) => {
      const uses = (container.resources?.claims ?? []).filter(({ name }) => name === entry.name);
      const { claim, devices } = this.#find(pod, claimNameOf(pod, entry)) ?? {};
      if (uses.length === 0 || claim === undefined || devices === undefined) return [];
      const isUsed = ({ requestNames }: PreparedDevice): boolean =>
        requestNames.length === 0 ||
        uses.some(({ request }) => !request || requestNames.some((name) => name.split('/')[0] === request));
      return { claim, devices: devices.filter(isUsed) };
    });
  }

  /** The pod's containers have ended. Rejects while a driver cannot unprepare a claim that no other pod uses. */
  async release(podUid: string): Promise<void> {
    const held = this.#prepared.all.filter(({ podUids }) => podUids.includes(podUid));
    const steps = held.map(({ claim: { uid } }) => this.#locks.run(uid, () => this.#releaseClaim(uid, podUid)));
    for (const step of await Promise.allSettled(steps)) if (step.status === 'rejected') throw step.reason;
  }

  #find(pod: Pod, name: string | undefined): PreparedClaim | undefined {
    return this.#prepared.all.find(({ claim, podUids }) => claim.name === name && podUids.includes(uidOf(pod)));
  }

  async #read(pod: Pod, entry: PodResourceClaim, name: string): Promise<PreparedClaim> {
    const { namespace = '' } = pod.metadata;
    const claim = await this.#client.get(resourceclaims, { namespace, name });
    const problem = ownerProblem(pod, entry, claim);
    if (problem !== undefined) throw new Error(problem);
    const allocation = claim.status?.allocation;
    if (allocation === undefined)
      throw new Error(
        `ResourceClaim ${name} is not allocated; only the scheduler allocates, so create the pod without spec.nodeName`,
      );
    if (!isReservedFor(claim, pod)) throw new Error(`ResourceClaim ${name} is not reserved for this pod`);
    const allocated = (allocation.devices?.results ?? []).map(
      ({ driver, pool, device, adminAccess, shareID, skipNodeOperations }) => ({
        driver,
        id: deviceId(driver, pool, device),
        isExclusive: adminAccess !== true && shareID === undefined,
        ...(skipNodeOperations && { skipNodeOperations }),
      }),
    );
    return { claim: { namespace, name, uid: claim.metadata.uid ?? '' }, podUids: [], allocated };
  }

  /** The API frees devices as soon as their pod has ended or is deleted by force, which may be before they are unprepared. */
  #refuseConflict({ claim, allocated }: PreparedClaim): void {
    const namesake = this.#prepared.all.find(
      ({ claim: { namespace, name, uid } }) =>
        namespace === claim.namespace && name === claim.name && uid !== claim.uid,
    );
    if (namesake !== undefined)
      throw new Error(
        `old ResourceClaim with same name ${claim.name} and different UID ${namesake.claim.uid} still exists: the pod waits until that is unprepared`,
      );
    const exclusive = new Set(allocated.filter(({ isExclusive }) => isExclusive).map(({ id }) => id));
    const conflicts = this.#prepared.all.some((other) =>
      other.claim.uid === claim.uid
        ? !equalJson(other.allocated, allocated)
        : other.allocated.some(({ id, isExclusive }) => isExclusive && exclusive.has(id)),
    );
    if (conflicts)
      throw new Error(`ResourceClaim ${claim.name} waits until the devices of an earlier pod are unprepared`);
  }

  async #prepareClaim(wanted: PreparedClaim, podUid: string, signal: AbortSignal | undefined): Promise<void> {
    const { uid } = wanted.claim;
    const isFresh = this.#fresh.has(uid);
    // A pod whose driver never came can be deleted without that driver.
    const drivers = isFresh
      ? []
      : await Promise.all(driversOf(wanted, 'NodePrepareResources').map((name) => this.#drivers.get(name)));
    this.#refuseConflict(wanted);
    const known = this.#prepared.get(uid) ?? { ...wanted, podUids: [], devices: undefined };
    const prepared = { ...known, podUids: [...new Set([...known.podUids, podUid])] };
    // On disk first: a call that fails or is cut off may have done part of its work.
    this.#prepared.set(prepared);
    if (isFresh) return;
    const devices: PreparedDevice[] = [];
    for (const driver of drivers)
      for (const device of await driver.prepare(wanted.claim, signal)) devices.push({ ...device, driver: driver.name });
    this.#prepared.set({ ...prepared, devices });
    this.#fresh.add(uid);
  }

  async #releaseClaim(uid: string, podUid: string): Promise<void> {
    const prepared = this.#prepared.get(uid);
    if (prepared?.podUids.every((other) => other === podUid)) {
      this.#fresh.delete(uid);
      for (const name of driversOf(prepared, 'NodeUnprepareResources'))
        await (await this.#drivers.get(name)).unprepare(prepared.claim);
    }
    this.#prepared.removePod(uid, podUid);
  }
}
