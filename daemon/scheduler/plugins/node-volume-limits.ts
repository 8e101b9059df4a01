import { classOf } from '../../apimachinery/volume-match.ts';
import type { NodeInfo } from '../node-info.ts';
import { type Cycle, rejection, type SchedulerPlugin } from '../plugin.ts';
import type { PodInfo } from '../pod-info.ts';

const full = rejection('node(s) exceed max volume count');

/** The pod's volumes that a storage driver attaches, by driver; a volume has the same name for all its pods. */
function volumesOf({ listers }: Cycle, { claims, namespace }: PodInfo): Map<string, Set<string>> {
  const volumes = new Map<string, Set<string>>();
  const add = (driver: string, name: string): void => {
    volumes.getOrInsertComputed(driver, () => new Set()).add(name);
  };
  for (const name of claims) {
    const key = `${namespace}/${name}`;
    const claim = listers.claims.lister.get(key);
    const volume = listers.volumes.lister.get(claim?.spec?.volumeName ?? '');
    const csi = volume?.spec.csi;
    const storageClass = listers.storageClasses.lister.get(claim ? classOf(claim) : '');
    if (csi !== undefined) {
      add(csi.driver, csi.volumeHandle);
    } else if (volume === undefined && storageClass !== undefined) {
      // The claim's volume is still to be made, by the driver of that name if there is one.
      add(storageClass.provisioner, key);
    }
  }
  return volumes;
}

/** A volume takes its place until it is detached, which may be long after its pod has gone. */
function attachedHandles({ listers }: Cycle, driver: string, node: NodeInfo): string[] {
  listers.volumeAttachments.addIndex('node', ({ spec }) => [spec.nodeName]);
  return listers.volumeAttachments.lister
    .byIndex('node', node.name)
    .filter(({ spec }) => spec.attacher === driver)
    .flatMap(
      ({ spec }) => listers.volumes.lister.get(spec.source.persistentVolumeName ?? '')?.spec.csi?.volumeHandle ?? [],
    );
}

function exceeds(cycle: Cycle, wanted: ReadonlyMap<string, ReadonlySet<string>>, node: NodeInfo): boolean {
  const drivers = cycle.listers.csiNodes.lister.get(node.name)?.spec.drivers ?? [];
  return drivers.some(({ name, allocatable }) => {
    const mine = wanted.get(name);
    if (mine === undefined || allocatable?.count === undefined) {
      return false;
    }
    const there = new Set(attachedHandles(cycle, name, node));
    for (const pod of node.pods.values()) {
      if (pod.claims.length > 0) {
        for (const volume of volumesOf(cycle, pod).get(name) ?? []) {
          there.add(volume);
        }
      }
    }
    const more = mine.difference(there).size;
    return more > 0 && there.size + more > allocatable.count;
  });
}

/** A node takes no more volumes of a storage driver than the driver says can be attached to it. */
export const nodeVolumeLimits: SchedulerPlugin = {
  name: 'NodeVolumeLimits',
  weight: 0,
  interests: [{ on: ['VolumeChange', 'AssignedPodDelete', 'NodeAdd'] }],
  filterFor(cycle) {
    if (cycle.pod.claims.length === 0) {
      return undefined;
    }
    const wanted = volumesOf(cycle, cycle.pod);
    const { csiDrivers, csiNodes } = cycle.listers;
    const required = [...wanted.keys()]
      .filter((name) => csiDrivers.lister.get(name)?.spec.preventPodSchedulingIfMissing)
      .map((driver) => ({ driver, absence: rejection(`${driver} CSI driver is not installed on the node`) }));
    const filter = (node: NodeInfo) => {
      const installed = csiNodes.lister.get(node.name)?.spec.drivers;
      const missing = required.find(({ driver }) => !installed?.some(({ name }) => name === driver));
      if (missing !== undefined) return missing.absence;
      return exceeds(cycle, wanted, node) ? full : undefined;
    };
    return wanted.size === 0 ? undefined : { filter };
  },
};
