import { ruleSelects } from '../../apimachinery/device-taints.ts';
import { nodeMatchesTerm } from '../../apimachinery/node-selector.ts';
import { deviceId } from '../../apimachinery/resource-claims.ts';
import type { Node, NodeSelector } from '../../apimachinery/types/core-v1.ts';
import type {
  CounterSet,
  Device,
  DeviceTaint,
  DeviceTaintRule,
  ResourceSlice,
} from '../../apimachinery/types/resource-v1.ts';
import type { Informer } from '../../client/informer.ts';

/** Which nodes can reach a device. */
type Reach = Pick<Device, 'nodeName' | 'nodeSelector' | 'allNodes'>;

export interface PoolDevice {
  readonly id: string;
  readonly pool: Pool;
  readonly device: Device;
  readonly reach: Reach;
  /** That of its slice. */
  readonly skipNodeOperations: string[] | undefined;
  /** Its own, and those of DeviceTaintRules. */
  readonly taints: readonly DeviceTaint[];
}

/** The newest generation of the ResourceSlices that have one driver and pool name. */
export interface Pool {
  readonly driver: string;
  readonly name: string;
  readonly devices: readonly PoolDevice[];
  readonly counterSets: readonly CounterSet[];
  /** False while the driver has not published all slices of the generation. */
  readonly isComplete: boolean;
  /** Why none of its devices can be allocated. */
  readonly problem: string | undefined;
}

const byPool = 'pool';
const byNode = 'node';
const poolKeyOf = ({ spec }: ResourceSlice): string => `${spec.driver}/${spec.pool.name}`;

export function selectsNode(selector: NodeSelector | undefined, node: Node): boolean {
  return selector === undefined || selector.nodeSelectorTerms.some((term) => nodeMatchesTerm(node, term));
}

export function reaches({ nodeName, nodeSelector, allNodes }: Reach, node: Node): boolean {
  if (nodeName) return nodeName === node.metadata.name;
  return nodeSelector === undefined ? allNodes === true : selectsNode(nodeSelector, node);
}

function poolOf(all: readonly ResourceSlice[], rules: readonly DeviceTaintRule[]): Pool {
  const generation = all.reduce((newest, { spec }) => Math.max(newest, Number(spec.pool.generation ?? 0)), 0);
  const slices = all
    .filter(({ spec }) => Number(spec.pool.generation ?? 0) === generation)
    .sort((a, b) => (a.metadata.name! < b.metadata.name! ? -1 : 1));
  const {
    driver,
    pool: { name, resourceSliceCount },
  } = slices[0]!.spec;
  const names = new Set<string>();
  const duplicate = slices
    .flatMap(({ spec }) => spec.devices ?? [])
    .find((device) => names.has(device.name) || !names.add(device.name));
  const devices: PoolDevice[] = [];
  const pool: Pool = {
    driver,
    name,
    devices,
    counterSets: slices.flatMap(({ spec }) => spec.sharedCounters ?? []),
    isComplete: slices.length === resourceSliceCount,
    problem: duplicate && `pool ${name} is invalid: duplicate device name ${duplicate.name}`,
  };
  for (const { spec } of slices)
    for (const device of spec.devices ?? [])
      devices.push({
        id: deviceId(driver, name, device.name),
        pool,
        device,
        reach: spec.perDeviceNodeSelection === true ? device : spec,
        skipNodeOperations: spec.skipNodeOperations,
        taints: rules
          .filter((rule) => ruleSelects(rule, { driver, pool: name, device: device.name }))
          .map((rule) => rule.spec.taint)
          .concat(device.taints ?? []),
      });
  return pool;
}

/** The pools as they are during one scheduling attempt. */
export class Pools {
  readonly #slices: Informer<ResourceSlice>;
  readonly #rules: readonly DeviceTaintRule[];
  readonly #pools = new Map<string, Pool>();

  constructor(slices: Informer<ResourceSlice>, rules: readonly DeviceTaintRule[]) {
    this.#rules = rules;
    this.#slices = slices;
    slices.addIndex(byPool, (slice) => [poolKeyOf(slice)]);
    slices.addIndex(byNode, ({ spec }) => [spec.nodeName ?? '']);
  }

  /** The pools that may have devices for the node, by name, so that drivers can choose the order of allocation. */
  on(node: Node): Pool[] {
    const { lister } = this.#slices;
    const shared = lister
      .byIndex(byNode, '')
      .filter(({ spec }) => spec.perDeviceNodeSelection === true || reaches(spec, node));
    const keys = new Set([...lister.byIndex(byNode, node.metadata.name ?? ''), ...shared].map(poolKeyOf));
    return [...keys]
      .sort()
      .map((key) => this.#pools.getOrInsertComputed(key, () => poolOf(lister.byIndex(byPool, key), this.#rules)));
  }
}
