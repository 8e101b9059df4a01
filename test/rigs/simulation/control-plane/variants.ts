/** The product with one safeguard taken out. The simulation must catch each. */
export interface Variant {
  readonly name: string;
  readonly workload: string;
  /** The invariant that it breaks. */
  readonly breaks: string;
  /** The first seed to try, for a variant that the earlier seeds miss. */
  readonly from?: number;
  readonly edits: readonly { readonly file: string; readonly find: string | RegExp; readonly replace: string }[];
}

const bindVolumes = 'daemon/scheduler/volumes/bind-volumes.ts';
const collector = 'daemon/controllers/garbage-collector/garbage-collector.ts';
const chartSync = 'daemon/helm/chart-sync.ts';
const withoutClaimCheck = {
  file: 'daemon/helm/blocked-upgrade.ts',
  find: 'if (claims.length === 0) return;',
  replace: 'return;',
};
const withoutSettling = { file: chartSync, find: 'if (waitMs > 0) return waitMs;', replace: '' };
const withoutNamespaceCheck = { file: chartSync, find: 'if (!(await this.#isNamespaceLive())) return 0;', replace: '' };

export const variants: readonly Variant[] = [
  {
    // The scheduler overwrites `selected-node`, and does not check the volume that comes of it.
    name: 'split-claim',
    workload: 'local-path',
    breaks: 'a pod is bound where its volumes can be reached',
    edits: [
      {
        file: 'daemon/scheduler/volumes/assumed-bindings.ts',
        find: /^ {2}of\(.*\{$/m,
        replace: '$& return undefined;',
      },
      { file: bindVolumes, find: '[selectedNode]: nodeName }, resourceVersion', replace: '[selectedNode]: nodeName }' },
      { file: bindVolumes, find: '!nodeMatchesVolume(node, volume)', replace: 'false' },
      { file: bindVolumes, find: '[selectedNode] !== nodeName', replace: '[selectedNode] === undefined' },
    ],
  },
  {
    // The collector remembers the absence of an owner by its UID alone.
    name: 'absent-owner',
    workload: 'owners',
    breaks: 'nothing with a live owner is collected',
    edits: [
      { file: collector, find: 'class GarbageCollector {', replace: '$& absent = new Set();' },
      {
        file: collector,
        find: "if (owner === undefined) return 'dangling';",
        replace: "if (owner === undefined) this.absent.add(uid); if (this.absent.has(uid)) return 'dangling';",
      },
    ],
  },
  {
    // Workers attach by a cache that lacks their own writes.
    name: 'multi-attach',
    workload: 'disks',
    breaks: 'a ReadWriteOnce volume is attached to one node',
    edits: [{ file: 'daemon/controllers/volume/attach-detach.ts', find: /cached\.length > 0/, replace: 'true' }],
  },
  {
    // Helm runs between the two writes that move a value from a HelmChart into its HelmChartConfig.
    name: 'moved-values',
    workload: 'helm-values',
    breaks: 'a claim goes only by an order',
    edits: [withoutSettling, withoutClaimCheck],
  },
  {
    // Helm runs when a namespace's deletion has taken the HelmChartConfig, but not yet the HelmChart.
    name: 'values-gone-with-namespace',
    workload: 'helm-namespaces',
    breaks: 'a claim goes only by an order',
    edits: [withoutNamespaceCheck, withoutSettling, withoutClaimCheck],
  },
  {
    // The check for claims keeps the data, but does not stop a first install or an upgrade that removes no claim.
    name: 'unsettled-values',
    workload: 'helm-values',
    breaks: 'a release gets no half-made values',
    from: 10,
    edits: [withoutSettling],
  },
  {
    // The kubelet makes a volume's directory whenever it is missing, and asks for no identity.
    name: 'remade-volume',
    workload: 'local-path',
    breaks: 'a volume is made once',
    edits: [
      {
        file: 'daemon/volumes/directories/node/guard.ts',
        find: 'const found = await findVolume(',
        replace: 'await makeDirectory(local.path, known); $&',
      },
      {
        file: 'daemon/volumes/directories/node/identity.ts',
        find: 'found.generation >= generation',
        replace: 'true',
      },
    ],
  },
  {
    // A ReplicaSet deletes the old pod as soon as its replacement exists.
    name: 'hasty-replacement',
    workload: 'failover',
    breaks: 'a pod serves until its replacement does',
    edits: [
      {
        file: 'daemon/controllers/replicaset/replica-controller.ts',
        find: 'replicas - available.length',
        replace: 'replicas - staying.length',
      },
    ],
  },
  {
    // ACME does not look again at a Secret that the user may have written during the order.
    name: 'overwritten-certificate',
    workload: 'acme',
    breaks: 'a certificate goes only by an order',
    from: 3,
    edits: [{ file: 'daemon/acme/tls-secret.ts', find: 'if (isForeign(key, old))', replace: 'if (false)' }],
  },
];
