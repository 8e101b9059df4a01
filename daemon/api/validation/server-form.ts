import type { NodeAddress, PodResourceClaim, Taint } from '../../apimachinery/types/core-v1.ts';
import type { LabelSelector } from '../../apimachinery/types/meta-v1.ts';
import type { PodDisruptionBudgetSpec } from '../../apimachinery/types/policy-v1.ts';
import type { RoleRef } from '../../apimachinery/types/rbac-v1.ts';

/**
 * Values that are no plain text or number as refusals show them: as upstream keeps them in its memory, where fields have
 * other names than on the wire and those that were left out are there too.
 */

/** Labels come in the order of their names. */
export const shownLabels = (labels: Readonly<Record<string, string>> | undefined): object | null =>
  labels === undefined ? null : Object.fromEntries(Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1)));

export function shownSelector(selector: LabelSelector | undefined): object | null {
  if (selector === undefined) return null;
  const { matchLabels, matchExpressions } = selector;
  return {
    ...(matchLabels && { matchLabels: shownLabels(matchLabels) }),
    ...(matchExpressions && { matchExpressions }),
  };
}

export const shownTaint = ({ key, value = '', effect, timeAdded }: Partial<Taint>): object => ({
  Key: key ?? '',
  Value: value,
  Effect: effect ?? '',
  TimeAdded: timeAdded ?? null,
});

export const shownAddress = ({ type, address }: NodeAddress): object => ({ Type: type, Address: address });

export const shownClaim = ({ name, resourceClaimName, resourceClaimTemplateName }: PodResourceClaim): object => ({
  Name: name ?? '',
  ResourceClaimName: resourceClaimName ?? null,
  ResourceClaimTemplateName: resourceClaimTemplateName ?? null,
});

export const shownRole = ({ apiGroup, kind, name }: RoleRef): object => ({
  APIGroup: apiGroup,
  Kind: kind,
  Name: name,
});

export const shownBudget = (spec: PodDisruptionBudgetSpec): object => ({
  MinAvailable: spec.minAvailable ?? null,
  Selector: shownSelector(spec.selector),
  MaxUnavailable: spec.maxUnavailable ?? null,
  UnhealthyPodEvictionPolicy: spec.unhealthyPodEvictionPolicy ?? null,
});
