import type { Option, Options } from './options.ts';
import {
  count,
  dist,
  flag,
  hold,
  keepGoing,
  list,
  minutes,
  only,
  out,
  path,
  positive,
  seed,
  seeds,
  text,
} from './options.ts';

export interface Rig {
  readonly name: string;
  readonly summary: string;
  /** Its program, by default `<name>/rig.ts`. `--help` prints the comment at the head of this file. */
  readonly file: string;
  /** Folders of test/integration/. */
  readonly subjects: readonly string[];
  /** The arguments of each of its jobs in the full run. None may rewrite a recording. */
  readonly fullRun: readonly (readonly string[])[];
  /** Programs that must be on the PATH, and that neither Debian 12 nor conda-forge has in a version that will do. */
  readonly needs?: readonly string[];
  /** The programs of the Kubernetes release that Balsa follows, which a job with these arguments needs. */
  readonly needsKubernetes?: (args: readonly string[]) => readonly string[];
  /** Debian's packages, which are installed on the host before the rig starts. */
  readonly packages?: readonly string[];
  readonly options: Options;
  /** The form of the arguments that are not options. */
  readonly words?: string;
  readonly isRootless?: boolean;
}

const activities = list('only these activities');
const archive = path('the result of npm run archive (default: a new one)');
const series = { seed, seeds, minutes: minutes(0) };
const trace = flag('print every event');
const simulation = { ...series, 'keep-going': keepGoing, trace, variant: text('a broken variant, which should fail') };
const goClient = {
  subjects: ['api'],
  fullRun: [[]],
  packages: ['golang-go', 'golang-k8s-client-go-dev', 'golang-k8s-apiextensions-apiserver-dev'],
};
const otherRuntime = {
  file: 'runtimes/rig.ts',
  needsKubernetes: () => ['kubelet'],
  subjects: ['kubelet'],
  fullRun: [[]],
  words: '[<pattern of parts> [<pattern of pods or nodes>]]',
  options: { record: flag('record the real kubelet again'), systemd: flag('in a machine with systemd and cgroup v2') },
};

const rows = {
  advice: {
    summary: 'the advice that Balsa prints, followed under PostgreSQL',
    subjects: ['balsactl', 'storage'],
    fullRun: [[]],
    options: {
      ...{ dist, only, out: out('advice') },
      timeout: positive('seconds for a complaint to come or to go', 180),
      list: flag('only list the advice in the source, by its kind of action'),
    },
  },
  ageing: {
    summary: 'leaks, in rounds of all that users create and delete',
    subjects: ['daemon'],
    fullRun: [['--minutes=20']],
    options: { seed, minutes: minutes(5), dist, out: out('ageing'), activities },
  },
  ansible: {
    summary: "the playbooks with the real Ansible over ssh, under a client's requests",
    subjects: ['installation'],
    fullRun: [['--ansible=oldest'], ['--ansible=newest']],
    options: { archive, hold, out: out('ansible'), ansible: text('the oldest or newest ansible-core', 'newest') },
  },
  arbiter: {
    summary: "every order of events for a replicated volume's arbiter, on a model of DRBD",
    subjects: ['storage'],
    fullRun: [[]],
    isRootless: true,
    options: { faults: count('how many faults in a row', 3), variant: simulation.variant },
  },
  backups: {
    summary: 'backups of a busy PostgreSQL and SQLite',
    subjects: ['storage'],
    fullRun: [[]],
    options: { dist, backups: positive('on each file system', 20), 'file-systems': list('of ext4, xfs and btrfs') },
  },
  chaos: {
    summary: 'servers that are restarted, killed, partitioned or frozen under load',
    subjects: ['cluster', 'store'],
    fullRun: [['--servers=3'], ['--servers=5']],
    options: { seed, minutes: minutes(5), servers: text('3 or 5', '3'), faults: list('only these faults') },
  },
  'client-go': { ...goClient, summary: 'the official Go client', words: '[<check>...]', options: {} },
  'client-go-objects': {
    ...goClient,
    summary: "the Go client's random objects, as JSON and protobuf",
    file: 'client-go/random.ts',
    options: { seed, objects: positive('of each kind', 5) },
  },
  'control-plane': {
    summary: 'a simulation of the API server, scheduler and controllers',
    file: 'simulation/control-plane/rig.ts',
    subjects: ['api', 'conformance'],
    fullRun: [['--seeds=100', '--keep-going']],
    isRootless: true,
    options: { ...simulation, workload: text('only this workload') },
  },
  crio: { ...otherRuntime, summary: 'the kubelet on CRI-O', needs: ['crio', 'pinns'], packages: ['conmon', 'skopeo'] },
  damage: {
    summary: "each entry of a node's data directory, damaged in each way",
    subjects: ['daemon', 'store'],
    fullRun: ['server', 'one-of-three', 'agent', 'single-node'].map((layout) => [`--layouts=${layout}`]),
    options: {
      ...{ seed, dist, only, out: out('damage') },
      layouts: list('the damaged node: server, one-of-three, agent or single-node'),
      timeout: positive('seconds for the node to recover', 60),
      'without-rotation': flag('do not rotate the keys first, which gives their files older copies'),
    },
  },
  debian: {
    summary: 'the Debian package and the Vagrantfile on booted machines',
    subjects: ['installation'],
    fullRun: [[]],
    packages: ['vagrant'],
    options: { hold, nodes: positive('how many', 2), shell: flag('only start the cluster, and keep it') },
  },
  differential: {
    summary: "Balsa and Kubernetes' own programs on the same input",
    subjects: ['api', 'conformance', 'kubelet', 'network'],
    fullRun: ['api', 'node', 'node-volumes', 'node-cgroup2', 'proxy'].map((part) => [part, '--no-recording']),
    needsKubernetes: ([part]) =>
      part === 'api'
        ? ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl']
        : [part === 'proxy' ? 'kube-proxy' : 'kubelet'],
    words: '[<part> [<pattern>]]',
    options: { seed, 'no-recording': flag('leave the recordings that CI replays as they are') },
  },
  dns: {
    summary: 'real DNS clients through the responder and from BIND',
    file: 'differential/dns/rig.ts',
    subjects: ['network'],
    fullRun: [[]],
    options: { only },
  },
  docker: {
    ...otherRuntime,
    summary: 'the kubelet on Docker',
    needs: ['cri-dockerd'],
    packages: ['skopeo'],
  },
  e2e: {
    summary: "Kubernetes' own e2e suite",
    subjects: ['conformance'],
    fullRun: [['conformance'], ['conformance-parallel'], ['default']],
    needs: ['e2e.test', 'ginkgo'],
    words: '<part>',
    options: {
      out: out('e2e'),
      mirror: text("the URL of a mirror of Kubernetes' registry (default: BALSA_E2E_MIRROR, or else none)"),
      focus: text('a pattern of the tests to run'),
      skip: text('a pattern of the tests to leave out'),
      procs: positive('tests at once', 8),
      timeout: text('for the whole suite', '6h'),
      build: path("a dist directory, an archive or a package, as the part's hosts need"),
    },
  },
  failover: {
    summary: 'what clients see when a node is lost, or only seems to be',
    subjects: ['cluster', 'network'],
    fullRun: [
      ['--agent'],
      ['--agent', '--notifications'],
      ['--proxy-mode=iptables', '--only=follower'],
      ['--agent', '--minutes=60'],
    ],
    options: {
      ...{ seed, dist, only, minutes: minutes(0), out: out('failover') },
      agent: flag('add an agent to the three servers'),
      notifications: flag('each fault must give one message and one all-clear'),
      'proxy-mode': text('nftables, iptables or ipvs'),
      kubernetes: text('its timers: default or tuned'),
      patience: positive('seconds to wait for a recovery', 90),
      faults: list('of cpu, loss, delay, link, restart, kill and upgrade; or outage, which must fail'),
      'no-burners': flag('leave out the fault cpu, on a machine that is busy anyway'),
    },
  },
  'bad-reports': {
    summary: 'status, why, notifications and the console, against awkward values from agents and tenants',
    subjects: ['trust', 'balsactl', 'console'],
    fullRun: [['--minutes=5'], ['--minutes=2', '--quick']],
    options: { ...series, only, 'keep-going': keepGoing, quick: flag('read in memory, without commands and Chromium') },
  },
  fuzz: {
    summary: 'the parsers that read the network, under libFuzzer',
    subjects: ['api', 'ingress', 'trust'],
    fullRun: [['--minutes=2']],
    isRootless: true,
    words: '[<target>...]',
    options: { seed, minutes: minutes(10) },
  },
  hosts: {
    summary: "a cluster's life on imitations of Ubuntu, RHEL and Raspberry Pi OS",
    subjects: ['installation'],
    fullRun: ['ubuntu', 'rhel', 'raspberry-pi'].map((row) => [`--only=${row}`]),
    options: {
      ...{ archive, only, hold, out: out('hosts') },
      'selinux-policy': path("a directory with another policy's etc/selinux, such as Fedora's"),
    },
  },
  isolation: {
    summary: 'the trust model, against tenants, a revoked user, a stolen agent, a neighbour and other outsiders',
    file: 'isolation/rounds.ts',
    subjects: ['trust'],
    fullRun: [['--minutes=20']],
    options: { seed, minutes: minutes(5), dist, out: out('isolation'), activities, round: positive('the first', 1) },
  },
  migration: {
    summary: 'the move of an application from k3s, with kills of the import',
    subjects: ['balsactl'],
    fullRun: [[]],
    options: {
      ...{ seed, dist, out: out('migration') },
      to: list('the machine: same or another'),
      kills: count('of the import', 3),
      megabytes: count('of data', 20),
      'data-dir': text("k3s's directory"),
    },
  },
  'migration-edits': {
    summary: 'the move of a control plane with edited defaults',
    file: 'migration/edits/rig.ts',
    subjects: ['balsactl'],
    fullRun: [['--seeds=5']],
    options: { ...series, dist, out: out('migration'), edits: count('for each seed', 40) },
  },
  'migration-hosts': {
    summary: 'the move of five hosts from k3s, by the guide',
    file: 'migration/hosts/rig.ts',
    subjects: ['balsactl', 'installation'],
    fullRun: [[]],
    options: {
      ...{ seed, hold, out: out('migration') },
      archive,
      edits: count("of the source's defaults", 20),
      'kube-vip': flag("a DaemonSet holds the API's address instead of HAProxy"),
      nodes: path('move your own nodes, without the application, the edits and the way back'),
    },
  },
  mistakes: {
    summary: 'balsactl why, on generated mistakes',
    subjects: ['balsactl'],
    fullRun: [[]],
    options: {
      ...{ seed, dist, only, hold, out: out('mistakes') },
      mistakes: positive('how many', 100),
      replay: list('the numbers of the mistakes to make again'),
      runtime: text('crun or runc'),
      settle: positive('seconds until the cause must be named', 60),
      jobs: positive('mistakes at once', 24),
      balsactl: list('the files of the builds to score'),
    },
  },
  operations: {
    summary: 'joins, removals, restores and upgrades in any order',
    file: 'chaos/operations/rig.ts',
    subjects: ['cluster', 'installation'],
    fullRun: [['--seeds=6']],
    options: { ...series, dist, out: out('operations'), steps: text('how many, or their list', '8') },
  },
  'power-cuts': {
    summary: 'power cuts during and after each operation of a node',
    subjects: ['daemon', 'kubelet', 'store'],
    fullRun: [['--cuts=100', '--keep-going']],
    options: {
      ...{ seed, 'keep-going': keepGoing, out: out('power-cuts') },
      cuts: positive('in all, over consecutive seeds (default: those of one seed)'),
      within: count('cuts during each operation', 2),
      operations: list('only these operations'),
    },
  },
  production: {
    summary: "the manual's checklist for production, on three machines",
    subjects: ['installation'],
    fullRun: [[]],
    options: { archive, hold, out: out('production') },
  },
  raft: {
    summary: 'a simulation of Raft',
    file: 'simulation/simulate.ts',
    subjects: ['cluster', 'store'],
    fullRun: [['--seeds=20000']],
    isRootless: true,
    options: simulation,
  },
  'released-data': {
    summary: "records the last release's data directories and snapshot",
    subjects: [],
    fullRun: [],
    file: 'released-data/record.ts',
    options: {},
  },
  'small-node': {
    summary: 'a server with pods, an Ingress and backups, in little memory',
    subjects: ['kubelet'],
    fullRun: [[]],
    options: {
      ...{ dist, minutes: minutes(60), out: out('small-node') },
      memory: positive("the machine's MiB in all", 512),
      pods: positive('how many', 30),
      flags: text("balsad's"),
    },
  },
  replication: {
    summary: 'faults and planned work on the machines of a replicated volume, under PostgreSQL',
    subjects: ['storage'],
    fullRun: [
      ['--minutes=45'],
      ['--seeds=20', '--three-servers'],
      ['--planned', '--seeds=17'],
      ['--planned', '--seeds=17', '--three-servers'],
      ['--without-arbiter', '--seeds=5', '--only=^failover'],
    ],
    options: {
      ...{ ...series, dist, only, hold, 'keep-going': keepGoing, out: out('replication') },
      planned: flag('drains, reboots, upgrades, growth and removal under systemd, alone and with a fault'),
      'three-servers': flag('the machines are servers too, instead of agents'),
      machines: positive('that can hold a copy', 2),
      'without-arbiter': flag('take the arbiter out of the build, and pass only if a trial then fails'),
      timeout: positive('seconds for each recovery', 300),
    },
  },
  'replication-bench': {
    summary: "a replicated volume's failover, throughput and memory",
    file: 'replication/benchmark/rig.ts',
    subjects: ['storage'],
    fullRun: [],
    words: '[memory] [pgbench] [failover]',
    options: { dist, out: out('replication-bench'), rounds: positive('of each measurement', 3) },
  },
  'replication-tasks': {
    summary: "the tasks of the guide to replicated volumes, such as a drain, a restore and a copy's loss",
    file: 'replication/tasks/rig.ts',
    subjects: ['storage'],
    fullRun: [[]],
    options: { dist, only, out: out('replication-tasks'), timeout: positive('seconds for each step', 300) },
  },
  'vendor-kernels': {
    summary: 'the installation on a kernel that lacks one option',
    file: 'hosts/vendor-kernels.ts',
    subjects: ['installation'],
    fullRun: [[]],
    options: { archive, only, hold, out: out('vendor-kernels') },
  },
  volumes: {
    summary: 'faults in each step of a volume operation, under PostgreSQL',
    subjects: ['storage'],
    fullRun: [['--minutes=45']],
    options: { ...series, dist, only, out: out('volumes'), trials: list('these trials, as the log names them') },
  },
  year: {
    summary: 'a real stack through a year of chores, beside Kubernetes',
    subjects: ['cluster', 'installation', 'kubelet', 'storage'],
    // Three kernels of their own starve on two cores. The rig `replication` has three servers with replicated volumes.
    fullRun: [['--layout=one-machine'], ['--layout=server-and-agents'], ['--layout=three-servers', '--one-kernel']],
    options: {
      ...{ seed, archive, only, hold, out: out('year') },
      layout: text('one-machine, server-and-agents or three-servers (default: by the seed)'),
      chores: positive('how many (default: one of each kind)'),
      alone: flag('do not compare with Kubernetes'),
      'no-upgrade': flag('install the archive itself, instead of the last release and an upgrade'),
      'own-kernels': flag('run the machines on user-mode Linux, which three-servers does by default'),
      'one-kernel': flag("run three-servers on this machine's kernel, without replicated volumes"),
      figures: flag('measure one machine instead: memory, CPU time, disk writes and the time from power-on'),
    },
  },
} satisfies Record<string, Omit<Rig, 'name' | 'file'> & { file?: string }>;

export const rigs: readonly Rig[] = Object.entries(rows).map(([name, row]) => ({
  name,
  file: `${name}/rig.ts`,
  ...row,
}));

type Values<Declared> = { [Name in keyof Declared]: Declared[Name] extends Option<infer Value> ? Value : never };
export type RigOptions = { [Name in keyof typeof rows]: Values<(typeof rows)[Name]['options']> & { words: string[] } };
