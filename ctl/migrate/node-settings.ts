// Decides which labels, annotations, taints and cordon of an old node are copied to its successor, the
// node that replaces it in the new cluster.
import { isServerRole } from '../../daemon/apimachinery/node-roles.ts';
import type { Node, Taint } from '../../daemon/apimachinery/types/core-v1.ts';
import { own } from '../../daemon/lib/own-keys.ts';
import { fieldsOfUsers } from './edits/edited-fields.ts';
import { isServer, k3sValuesOf } from './export/settings.ts';

/** The labels that the new kubelet sets itself. */
const kubeletLabels = /^((beta\.)?kubernetes\.io\/(hostname|os|arch)|balsa\.io\/.*)$/;
/** Matches the distribution's own node labels, written as `<key>=<value>`. */
const distributionLabels =
  /^((node|beta)\.kubernetes\.io\/(instance-type=k3s$|microk8s-)|p2p\.k3s\.cattle\.io\/|([\w.-]+\.)?(k3s\.io|k0sproject\.io|microk8s\.io)\/)/;
/** The annotations that hold the state of the old kubelet, distribution and pod network. */
const stateAnnotations =
  /^([\w.-]+\.)?(k3s\.io|k3s\.cattle\.io|k0sproject\.io|flannel\.alpha\.coreos\.com|(alpha|volumes?)\.kubernetes\.io|balsa\.io|network\.cilium\.io)\/|^projectcalico\.org\/IPv/;
const conditionTaints =
  /^node\.(cloudprovider\.kubernetes\.io\/.*|kubernetes\.io\/(not-ready|unreachable|unschedulable|network-unavailable|\w+-pressure))$/;

const isSetByBalsa = (key: string): boolean => kubeletLabels.test(key) || isServerRole(key);
const taintText = ({ key, value, effect }: Taint): string => `${key}${value ? `=${value}` : ''}:${effect}`;
export const taintsOfUsers = ({ spec }: Node): Taint[] =>
  (spec?.taints ?? []).filter(({ key }) => !conditionTaints.test(key));

export interface NodeSettings {
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly taints: readonly Taint[];
  readonly unschedulable: boolean;
}

/**
 * Returns the settings to copy from an old node. A label that belongs to the old distribution is copied only if a user
 * has set it, or if `isSelected` says that a workload's scheduling rules refer to it.
 */
export function nodeSettingsOf(old: Node, isSelected: (label: string) => boolean): NodeSettings {
  const { labels = {}, annotations = {} } = old.metadata;
  const edited = fieldsOfUsers(old);
  const moves = ([key, value]: [string, string]): boolean =>
    !isSetByBalsa(key) &&
    (!distributionLabels.test(`${key}=${value}`) || isSelected(key) || edited.includes(`metadata.labels.${key}`));
  return {
    labels: Object.fromEntries(Object.entries(labels).filter(moves)),
    annotations: Object.fromEntries(Object.entries(annotations).filter(([key]) => !stateAnnotations.test(key))),
    taints: taintsOfUsers(old),
    unschedulable: old.spec?.unschedulable === true,
  };
}

export const describeSettings = ({ labels, annotations, taints, unschedulable }: NodeSettings): string[] => [
  ...Object.entries(labels).map(([key, value]) => `label ${key}=${value}`),
  ...Object.keys(annotations).map((key) => `annotation ${key}`),
  ...taints.map((taint) => `taint ${taintText(taint)}`),
  ...(unschedulable ? ['cordon'] : []),
];

/** The settings that `node` lacks, or has with another value. */
export function settingsMissingOn(
  node: Node,
  { labels, annotations, taints, unschedulable }: NodeSettings,
): NodeSettings {
  const missing = (wanted: NodeSettings['labels'], found: NodeSettings['labels'] | undefined) =>
    Object.fromEntries(Object.entries(wanted).filter(([key, value]) => own(found, key) !== value));
  return {
    labels: missing(labels, node.metadata.labels),
    annotations: missing(annotations, node.metadata.annotations),
    taints: taints.filter((taint) => !node.spec?.taints?.map(taintText).includes(taintText(taint))),
    unschedulable: unschedulable && !node.spec?.unschedulable,
  };
}

/**
 * Returns the taints that the new `node` should have: the old node's taints, and its own other ones. The new node inherits k3s's
 * `node-taint` flag, which brings back taints that a user had removed from the old node, so those are removed again.
 */
export function taintsFor(node: Node, old: Node): Taint[] {
  const wanted = taintsOfUsers(old);
  const byFlag = k3sValuesOf(old, 'node-taint').flatMap((value) => value.replaceAll('=:', ':').split(','));
  const stays = (taint: Taint): boolean =>
    !byFlag.includes(taintText(taint)) &&
    !wanted.some(({ key, effect }) => key === taint.key && effect === taint.effect);
  return [...(node.spec?.taints ?? []).filter(stays), ...wanted];
}

/** Returns the changes that users made to an old node, and that are not carried over to the new node. */
export function settingsLeftOn(old: Node): string[] {
  const isLeft = (path: string): boolean => {
    const [, map, key = ''] = /^metadata\.(labels|annotations)\.(.*)/.exec(path) ?? [];
    if (map === 'labels') return kubeletLabels.test(key) || (isServerRole(key) && !isServer(old));
    if (map === 'annotations') return stateAnnotations.test(key);
    return /^(status\.capacity\.|metadata\.finalizers\[|spec\.(?!taints|unschedulable))/.test(path);
  };
  const undone = k3sValuesOf(old, 'node-label')
    .flatMap((value) => value.split(','))
    .filter((label) => own(old.metadata.labels, label.replace(/=.*/, '')) !== label.replace(/^[^=]*=?/, ''));
  return [
    ...fieldsOfUsers(old).filter(isLeft),
    ...undone.map((label) => `the change of the label ${label}, which node-label sets again at each start`),
  ];
}
