// k3s gives servers three role labels with the value "true", and kubeadm one with "". A label has one value, so selectors are given both.
import { own } from '../lib/own-keys.ts';
import type { Labels } from './label-selector.ts';

export const controlPlaneLabel = 'node-role.kubernetes.io/control-plane';
/** On a server: selectors match it by k3s's role labels too. It is a label because the scheduler retries pods when labels change. */
export const k3sRolesLabel = 'balsa.io/k3s-roles';

const serverRoles: ReadonlySet<string> = new Set([
  controlPlaneLabel,
  'node-role.kubernetes.io/master',
  'node-role.kubernetes.io/etcd',
]);
const roleValues = ['', 'true'];

export const isServerRole = (key: string): boolean => serverRoles.has(key);

/** Returns the value of a node's label as a selector sees it that names the values `wanted`. */
export function nodeLabelFor(labels: Labels | undefined, key: string, wanted: readonly string[]): string | undefined {
  const value = own(labels, key);
  const isImplied = isServerRole(key) && labels?.[k3sRolesLabel] !== undefined && controlPlaneLabel in labels;
  if (!isImplied || (value !== undefined && !roleValues.includes(value))) return value;
  return wanted.find((one) => roleValues.includes(one)) ?? value ?? 'true';
}

/** Labels that k3s gives every node, or gave it in earlier releases. */
const otherK3sLabels: Readonly<Record<string, string>> = {
  'node.kubernetes.io/instance-type=k3s':
    'Balsa sets no instance type: use --node-label node.kubernetes.io/instance-type=k3s',
  'beta.kubernetes.io/instance-type=k3s':
    'Balsa sets no instance type: use --node-label beta.kubernetes.io/instance-type=k3s',
  'k3s.io/hostname': 'select by kubernetes.io/hostname instead of k3s.io/hostname',
};

export const isK3sLabel = (key: string, value: string): boolean =>
  isServerRole(key) || Object.hasOwn(otherK3sLabels, key) || Object.hasOwn(otherK3sLabels, `${key}=${value}`);

/** Returns the way out if a node with `labels` lacks a label that it would have in k3s. */
export function k3sLabelAdvice(labels: Labels | undefined, key: string, value: string): string | undefined {
  if (nodeLabelFor(labels, key, [value]) === value) return undefined;
  if (isServerRole(key) && roleValues.includes(value) && own(labels, controlPlaneLabel) !== undefined)
    return "servers have k3s's role labels after: balsactl config set k3s-names=true";
  return own(otherK3sLabels, `${key}=${value}`) ?? own(otherK3sLabels, key);
}
