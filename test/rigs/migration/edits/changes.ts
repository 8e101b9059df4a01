// The changes that a seed chooses from. `mark` is a word that no other edit uses.
import type { KubernetesObject } from '../../../../daemon/apimachinery/resource.ts';
import type { Random } from '../../simulation/random.ts';
import { leavesOf } from './facts.ts';

type Change = (object: KubernetesObject, mark: string, random: Random) => unknown;

export function setMetadata(
  { metadata }: KubernetesObject,
  field: 'labels' | 'annotations',
  key: string,
  value: string,
): string {
  metadata[field] = { ...metadata[field], [key]: value };
  return key;
}

/** Changes a random field of that type, at any depth. */
const ofField =
  (type: string, change: (parent: object, key: string | number, mark: string) => unknown): Change =>
  (object, mark, random) => {
    const leaves = leavesOf(object).filter(
      ([[top], value]) => typeof value === type && !/^(apiVersion|kind|metadata|status)$/.test(`${top}`),
    );
    if (leaves.length === 0) return;
    const [path] = random.pick(leaves);
    change(
      path.slice(0, -1).reduce((parent, key) => parent[key], object),
      path.at(-1),
      mark,
    );
  };

/** A cluster keeps working after these, whatever the object is. A change that does not fit an object leaves it as it is. */
export const additions: readonly Change[] = [
  (object, mark, random) => setMetadata(object, random.pick(['labels', 'annotations']), 'example.com/team', mark),
  ofField('number', (parent, key) => parent[key]++),
  ({ rules }, _, random) =>
    rules?.push({ apiGroups: [''], resources: [random.pick(['secrets', 'nodes/proxy'])], verbs: ['get'] }),
  ({ subjects }, name, random) => subjects?.push({ kind: random.pick(['User', 'Group']), name }),
  (object, name) => object.kind === 'ServiceAccount' && Object.assign(object, { imagePullSecrets: [{ name }] }),
  ({ data }, mark) => data && Object.assign(data, { [mark]: mark }),
  ({ spec }, value) =>
    spec?.template && Object.assign(spec.template.spec.containers[0], { env: [{ name: 'EDIT', value }] }),
];

export const alterations: readonly Change[] = [
  ofField('boolean', (parent, key) => (parent[key] = !parent[key])),
  ofField('string', (parent, key, mark) => (parent[key] = mark)),
  ofField('string', (parent, key) => (Array.isArray(parent) ? parent.splice(Number(key), 1) : delete parent[key])),
  ({ rules, subjects, spec }, _, random) => {
    const list = rules ?? subjects ?? spec?.ports ?? [];
    list.splice(random.below(list.length), 1);
  },
  ({ metadata: { labels = {}, annotations = {} } }) => {
    for (const marks of [labels, annotations])
      for (const key of Object.keys(marks)) if (/is-default-class|aggregate-to/.test(key)) marks[key] = 'false';
  },
];

/** Each returns a pattern for the setting's name. */
export const nodeChanges: readonly Change[] = [
  (node, mark, random) => {
    const prefix = random.pick([
      '',
      'example.com/',
      'node-role.kubernetes.io/',
      'node.kubernetes.io/',
      'node-restriction.kubernetes.io/',
    ]);
    return setMetadata(node, 'labels', `${prefix}${mark}`, 'true');
  },
  (node, mark, random) =>
    setMetadata(
      node,
      'labels',
      random.pick([
        'kubernetes.io/role',
        'topology.kubernetes.io/zone',
        'node.kubernetes.io/instance-type',
        'svccontroller.k3s.cattle.io/lbpool',
      ]),
      mark,
    ),
  (node, mark, random) =>
    setMetadata(
      node,
      'annotations',
      random.pick([
        mark,
        'node.longhorn.io/default-node-tags',
        'cluster-autoscaler.kubernetes.io/scale-down-disabled',
        'flannel.alpha.coreos.com/public-ip-overwrite',
      ]),
      mark,
    ),
  ({ spec }, key, random) => {
    spec.taints = [...(spec.taints ?? []), { key, effect: random.pick(['NoSchedule', 'PreferNoSchedule']) }];
    return key;
  },
  ({ spec }) => {
    spec.unschedulable = true;
    return 'unschedulable|cordon';
  },
];

/** Edits inside the long texts of k3s's manifests, by the object's name. They are made in the object, or in its file. */
export const textChanges: Readonly<Record<string, readonly (readonly [from: string, to: string])[]>> = {
  'ConfigMap kube-system/coredns': [
    ['forward . /etc/resolv.conf', 'forward . 10.77.0.1'],
    ['cache 30', 'rewrite name shop.example.com web.shop.svc.cluster.local'],
  ],
  'ConfigMap kube-system/local-path-config': [
    ['/var/lib/rancher/k3s/storage', '/srv/volumes'],
    [']}]}', ']},{"node":"nas","paths":["/srv/nas"]}]}'],
  ],
  'HelmChart kube-system/traefik': [
    ['priorityClassName: system-cluster-critical', 'ports: {web: {exposedPort: 8000}}'],
    ['priorityClassName: system-cluster-critical', 'additionalArguments: [--serversTransport.insecureSkipVerify]'],
  ],
};
