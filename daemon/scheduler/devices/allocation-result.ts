import type { NodeSelector, NodeSelectorRequirement } from '../../apimachinery/types/core-v1.ts';
import type {
  AllocationResult,
  DeviceAllocationConfiguration,
  DeviceRequestAllocationResult,
  ResourceClaim,
} from '../../apimachinery/types/resource-v1.ts';
import type { Choice } from './allocator.ts';
import { covers } from './requests.ts';

function resultOf({
  alternative: { name, wanted },
  device: { pool, device, skipNodeOperations },
}: Choice): DeviceRequestAllocationResult {
  return {
    request: name,
    driver: pool.driver,
    pool: pool.name,
    device: device.name,
    ...(wanted.adminAccess === true ? { adminAccess: true } : {}),
    ...(wanted.tolerations?.length ? { tolerations: wanted.tolerations } : {}),
    ...(skipNodeOperations?.length ? { skipNodeOperations } : {}),
  };
}

/** The classes' configuration comes first: drivers let later entries override earlier ones. */
function configOf(claim: ResourceClaim, choices: readonly Choice[]): DeviceAllocationConfiguration[] {
  const alternatives = [...new Set(choices.map(({ alternative }) => alternative))];
  const fromClasses = [...new Set(alternatives.map(({ deviceClass }) => deviceClass))].flatMap((deviceClass) => {
    const requests = alternatives.filter((one) => one.deviceClass === deviceClass).map(({ name }) => name);
    return (deviceClass.spec.config ?? []).map((config) => ({ source: 'FromClass', requests, ...config }));
  });
  const fromClaim = (claim.spec.devices?.config ?? [])
    .filter(({ requests }) => !requests?.length || alternatives.some(({ name }) => covers(requests, name)))
    .map((config) => ({ source: 'FromClaim', ...config }));
  return [...fromClasses, ...fromClaim];
}

const distinct = (requirements: readonly NodeSelectorRequirement[]): NodeSelectorRequirement[] => [
  ...new Map(
    requirements.map((one) => [JSON.stringify([one.key, one.operator, one.values?.toSorted()]), one]),
  ).values(),
];

/** The nodes that reach all the devices; undefined if every node does. */
function nodeSelectorOf(choices: readonly Choice[], nodeName: string): NodeSelector | undefined {
  if (choices.some(({ device: { reach, device } }) => reach.nodeName || device.bindsToNode === true))
    return { nodeSelectorTerms: [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: [nodeName] }] }] };
  // The API allows one term in each.
  const terms = choices.flatMap(({ device }) => device.reach.nodeSelector?.nodeSelectorTerms ?? []);
  const matchExpressions = distinct(terms.flatMap((term) => term.matchExpressions ?? []));
  const matchFields = distinct(terms.flatMap((term) => term.matchFields ?? []));
  const term = {
    ...(matchExpressions.length === 0 ? {} : { matchExpressions }),
    ...(matchFields.length === 0 ? {} : { matchFields }),
  };
  return terms.length === 0 ? undefined : { nodeSelectorTerms: [term] };
}

/** The `status.allocation` of one claim, from the choices for all claims of a pod. */
export function allocationOf(claim: ResourceClaim, all: readonly Choice[], nodeName: string): AllocationResult {
  const choices = all.filter(({ alternative }) => alternative.claim === claim);
  const config = configOf(claim, choices);
  const nodeSelector = nodeSelectorOf(choices, nodeName);
  return {
    devices: {
      ...(choices.length === 0 ? {} : { results: choices.map(resultOf) }),
      ...(config.length === 0 ? {} : { config }),
    },
    ...(nodeSelector === undefined ? {} : { nodeSelector }),
  };
}
