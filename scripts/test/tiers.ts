// Which test runs when, and on what. An entry of a list is the beginning of a path. costs.json says what the tests cost.

/** `quick` is `npm test`. Each tier includes those before it. */
export const tiers = ['quick', 'ci', 'full'] as const;
export type Tier = (typeof tiers)[number];

/** The Node.js, containerd, HAProxy and RocksDB of a test: this host's or the archive's. */
export const stacks = ['host', 'shipped'] as const;
export type Stack = (typeof stacks)[number];

const below = (folder: string, names: string): string[] => names.split(' ').map((name) => `${folder}/${name}`);

export const paths = {
  unit: [
    ...['daemon/', 'ctl/', 'sdk/', 'console/', 'scripts/'],
    ...below('test', 'bench/ docs/ fields/ rigs/e2e/ rigs/mistakes/ rigs/simulation/short.'),
    ...below('test/rigs', 'bad-reports/ differential/programs.'),
  ],
  /** The one test of `npm test` with real pods. */
  tour: ['test/integration/installation/tour.'],
  /** Unit tests that `npm test` leaves to CI. */
  slowUnit: [
    'scripts/test/runner.',
    'test/rigs/bad-reports/commands.',
    ...below('daemon/api', 'fuzz. client-node. kubectl. unreadable-objects. costly-requests. history/history.'),
    ...below('daemon/api', 'customresources/with-controllers. sessions/'),
    ...below('daemon/api/registry', 'contention. storage-reserve. storage-limit. store-quota.'),
    ...below('daemon/membership/join', 'replace-identity. replaced-store.'),
    ...below('daemon/pki', 'ca-renewal. damaged-keys. rotation.'),
    ...below('daemon/controllers', 'brakes/brakes. convergence.'),
    ...below('daemon', 'apimachinery/cel/program. haproxy/hostile-text. kubelet/kubelet. lib/cache-growth.'),
    ...below('daemon', 'volumes/operations/node/staging. node/components. node/load-server. plugins/plugin-host.'),
    'daemon/node/one-writer.',
    ...below('daemon', 'node/planned-ends. scheduler/requeue. store/embedded/embedded. store/embedded/native.'),
  ],
  /** Tests that CI leaves to the full run: rigs, sanitizer builds, and costly tests of what CI has a cheaper test for. */
  fullRunOnly: [
    ...below('test/native', 'netlink. store.'),
    ...below('test/integration/api', 'inherited-names. kubectl. small-heap'),
    ...below('test/integration/balsactl', 'balsactl. examples. history. migrate-import. support-bundle. why'),
    ...below('test/integration/cluster', 'chaos. cluster-address. cluster-clock. cluster-etcd. cluster-host.'),
    ...below('test/integration/cluster', 'cluster-one-port. cluster-operations. cluster-plugins. cluster-recovery.'),
    ...below('test/integration/cluster', 'cluster-image-sharing. cluster-wrong-clock. k3s-config.'),
    ...below('test/integration/console', 'console-node.'),
    ...below('test/integration/daemon', 'ageing. counts. damage. defaults. prometheus. returning-server. stalled-api.'),
    ...below('test/integration/helm', 'sources. traefik.'),
    ...below('test/integration/ingress', 'ingress. traefik-class.'),
    ...below('test/integration/installation', 'package.'),
    ...below('test/integration/kubelet', 'default-runtime. host-containerd. power-cuts. recorded-node- registry.'),
    ...below('test/integration/kubelet', 'user-namespace-host.'),
    ...below('test/integration/network', 'commit-races. data-plane. matrix. network-host.'),
    ...below('test/integration/sdk', 'policy-plugins. test-cluster.'),
    ...below('test/integration/storage', 'clone-and-drain. csi. database-backups. hung-share. missing-volumes.'),
    ...below('test/integration/storage', 'postgresql. scheduled-backups. storage. volume-usage.'),
    ...below('test/integration/storage', 'replicated-commands. replication-probe.'),
    ...below('test/integration/store', 'etcdctl. replicated-faults.'),
    ...below('test/integration/trust', 'cis-profile. isolation. lost-disk.'),
  ],
  /** Tests that fetch or install packages as they run. They keep the host's network, and only the full run has them. */
  online: ['test/stacks/', ...below('test/integration', 'installation/npm-package. daemon/disable.')],
  shippedStack: ['test/integration/', ...below('test/rigs', 'differential/ simulation/')],
  /** The exceptions: installations that use the host's programs, and tests that choose their stack. */
  hostStack: below('test/integration', 'installation/ kubelet/host-containerd. kubelet/power-cuts.'),
  /** The full run repeats these on the other stack, because Balsa configures containerd and HAProxy by their version. */
  everyStack: [
    ...below('test/integration', 'api/large-writes. installation/tour. daemon/restart.'),
    ...below('test/integration/ingress', 'ingress connections. long-requests.'),
    ...below('test/integration/kubelet', 'kubelet registry. host-containerd.'),
    ...below('test/integration/store', 'store- replicated-store.'),
  ],
} satisfies Record<string, string[]>;

/** A unit test with one of these in its source changes or measures its whole process, and so does not share it. */
export const processWideState = [
  /process\.(env\S* = |execArgv\.push|chdir|on\(|once\(|umask|stdin|memoryUsage|getActiveResources)/,
  /'node:(test|v8|module)'|testing\/(file-faults|mount-table|fake-restic)|startSurvey/,
  /\bmetrics\.(get|metrics)|\/metrics['`]/,
  /\bDate\.now = /,
];

/** A subject is the name of a folder or test file, anywhere in a path. These subjects include other names too. */
export const subjects: Readonly<Record<string, readonly string[]>> = {
  api: ['apimachinery', 'client', 'transport', 'conformance'],
  balsactl: ['ctl'],
  controllers: ['scenarios', 'control-plane', 'conformance'],
  ingress: ['haproxy', 'acme', 'traefik'],
  kubelet: ['host', 'conformance'],
  network: ['proxy', 'dns', 'netlink', 'loadbalancer', 'wireguard', 'network-upgrade'],
  scheduler: ['scenarios', 'control-plane'],
  sdk: ['plugins'],
  storage: ['volumes', 'recovery', 'snapshots', 'project-quotas', 'failing-disks'],
  store: ['raft', 'simulation'],
};

export const isListed = (list: keyof typeof paths, file: string): boolean =>
  paths[list].some((beginning) => file.startsWith(beginning));

export function tierOf(file: string): Tier {
  if (isListed('fullRunOnly', file) || isListed('online', file)) return 'full';
  if (isListed('slowUnit', file)) return 'ci';
  return isListed('unit', file) || isListed('tour', file) ? 'quick' : 'ci';
}

export const stackOf = (file: string): Stack =>
  isListed('shippedStack', file) && !isListed('hostStack', file) && !isListed('unit', file) ? 'shipped' : 'host';
