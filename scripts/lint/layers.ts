// Which folder may import which.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { cycleThrough, importGraph } from './imports.ts';

/** Each entry of a top folder, and what it may import, types included: its neighbours by name, anything else by its path. */
type Layers = Readonly<Record<string, readonly string[] | 'anything'>>;

/**
 * The layers that are not exactly one folder. Volumes and node loss have their folders by feature, and each part of a feature
 * belongs to the layer in which it runs.
 */
const layerPatterns: Readonly<Record<string, string>> = {
  'daemon/controllers': 'daemon/(controllers|node-loss/pods)',
  'daemon/proxy': 'daemon/(proxy|node-loss/traffic)',
  'daemon/volumes/rules': 'daemon/volumes/[^/]+/rules',
  'daemon/volumes/leader': 'daemon/volumes/[^/]+/leader',
  'daemon/volumes/node': 'daemon/volumes/[^/]+/node',
  'daemon/volumes/control-api': 'daemon/volumes/[^/]+/control-api',
  'daemon/pki': 'daemon/pki(?!/ca-rotation)',
  'daemon/external-etcd': 'daemon/external-etcd(?!/move-to-etcd)',
};

const volumeRules = 'daemon/volumes/rules';
const nodeLossRules = 'daemon/node-loss/rules';
const restic = 'daemon/volumes/backups/restic';

/** The folders that a component may import: it reaches the cluster through the API, as any client does. */
const belowComponents = [
  ...[volumeRules, nodeLossRules, restic],
  ...['client', 'config', 'netlink', 'transport', 'apimachinery', 'lib'],
];

/** The features that make a cluster of nodes. They use the store, and each may import those before it. */
const clusterFeatures = [
  'data-directory',
  'pki',
  'rpc',
  'offline',
  'secrets-encryption',
  'leader-election',
  'external-etcd',
  'settings',
  'snapshots',
  'external-etcd/move-to-etcd.ts',
  'membership',
  'pki/ca-rotation',
  'migrations',
  'upgrade',
  'k3s',
  'manifests',
  'api-address',
  'node-loss/verdicts',
  'health',
  'control-api',
];

const inDaemon = (...names: string[]): string[] => names.map((name) => `daemon/${name}`);
const inCluster = inDaemon(...clusterFeatures);

const daemonLayers: Layers = {
  'main.ts': 'anything',
  node: 'anything',

  plugins: belowComponents,
  scheduler: belowComponents,
  controllers: [...belowComponents, 'daemon/volumes/directories/leader'],
  kubelet: [...belowComponents, 'daemon/volumes/node', 'host'],
  proxy: belowComponents,
  network: belowComponents,
  'node-loss/reachability': belowComponents,
  dns: belowComponents,
  ingress: [...belowComponents, 'haproxy'],
  gateway: [...belowComponents, 'haproxy'],
  // acme reads Ingresses and Gateways, and uses their rule for which namespace owns a host.
  acme: [...belowComponents, 'haproxy', 'ingress', 'gateway'],
  helm: belowComponents,
  // traefik moves the Ingresses between the built-in proxy and a Helm release.
  traefik: [...belowComponents, 'helm', 'ingress', 'gateway'],
  haproxy: belowComponents,
  loadbalancer: belowComponents,

  ...Object.fromEntries(
    clusterFeatures.map((feature, index) => [
      feature,
      [...inCluster.slice(0, index), ...belowComponents, 'store', 'daemon/volumes/control-api'],
    ]),
  ),

  // Each part of volumes runs inside a component, and imports none. The parts share only the rules.
  'volumes/leader': belowComponents,
  'volumes/node': [...belowComponents, 'host'],
  'volumes/control-api': belowComponents,
  'volumes/rules': [nodeLossRules, 'client', 'apimachinery', 'lib'],

  'node-loss/rules': ['client', 'apimachinery', 'lib'],

  api: [volumeRules, nodeLossRules, 'store', 'client', 'transport', 'apimachinery', 'lib'],
  store: ['raft', 'transport', 'lib'],
  raft: ['transport', 'lib'],

  host: ['config', 'lib'],
  'volumes/backups/restic': ['config', 'transport', 'lib'],
  client: ['apimachinery', 'lib'],
  config: ['apimachinery', 'lib'],

  apimachinery: ['lib'],
  transport: ['lib'],
  netlink: ['lib'],
  lib: [],
};

/** The folders that any client of a cluster may use. */
const clientSide = inDaemon(
  'health',
  'volumes/rules',
  'node-loss/rules',
  'client',
  'volumes/backups/restic',
  'config',
  'transport',
  'apimachinery',
  'lib',
);
const belowFeatures = [
  'losses',
  'objects',
  'cluster',
  'client',
  'installation',
  'output',
  'command-line',
  ...clientSide,
];

const ctlLayers: Layers = {
  'main.ts': 'anything',
  'run.ts': 'anything',
  'main-script.ts': 'anything',
  'quick-start': ['daemon/lib'],
  'program.ts': 'anything',
  commands: 'anything',

  console: [...belowFeatures, 'why', 'history', 'undo', 'nodes', 'volumes', 'daemon/api/table'],
  nodes: [...belowFeatures, 'volumes', 'why', 'scheduling', 'daemon/volumes/control-api', 'daemon/kubelet/images'],
  // These three run the daemon's own rules, so that their verdict cannot differ from the daemon's.
  scheduling: [...belowFeatures, 'daemon/scheduler'],
  why: [
    ...belowFeatures,
    'history',
    'undo',
    'scheduling',
    ...inDaemon('scheduler', 'kubelet', 'network', 'haproxy', 'ingress', 'health'),
  ],
  doctor: [
    ...belowFeatures,
    ...inCluster,
    ...inDaemon('volumes/entries/node/for-doctor.ts', 'kubelet', 'network', 'netlink'),
  ],
  dev: [...belowFeatures, 'sdk/test-cluster', 'daemon/kubelet', 'daemon/host'],
  // recovery restores a stopped server, and starts its service.
  recovery: [
    ...belowFeatures,
    'volumes',
    ...inCluster,
    ...inDaemon('volumes/entries/node/for-recovery.ts', 'node/service.ts'),
  ],
  // support-bundle makes the report of a node whose balsad does not answer.
  'support-bundle': [...belowFeatures, ...inCluster, ...inDaemon('node/support', 'node/run-record.ts')],
  status: [...belowFeatures, 'why', 'volumes'],
  // A grant judges pods by the API's own rules of Pod Security.
  kubeconfig: [...belowFeatures, 'daemon/api/admission/pod-security'],
  help: belowFeatures,
  completion: belowFeatures,
  // `migrate check` runs the daemon's own rules too.
  migrate: [
    ...belowFeatures,
    'daemon/store/snapshot/bolt-reader.ts',
    'volumes',
    ...inDaemon('api/authorization', 'api/patch/field-set.ts'),
    ...inCluster,
    ...inDaemon('kubelet', 'host', 'volumes', 'dns', 'haproxy', 'ingress'),
  ],
  upgrade: belowFeatures,
  volumes: [...belowFeatures, ...inCluster, 'daemon/volumes/control-api'],
  trace: [...belowFeatures, 'history'],
  undo: [...belowFeatures, 'history', 'volumes', ...inCluster],
  history: [...belowFeatures, ...inCluster],

  losses: ['objects', 'client', 'command-line', ...clientSide],
  objects: ['client', 'output', 'command-line', ...clientSide],
  cluster: ['client', 'output', 'command-line', ...inCluster, ...clientSide],
  client: ['installation', 'command-line', ...clientSide],
  installation: ['command-line', ...clientSide],
  output: ['command-line', ...clientSide],
  'command-line': clientSide,
};

const sdkFiles = ['index.ts', 'client.ts', 'custom-resource.ts', 'plugin.ts'];
/** The part of the SDK that users bundle with their programs must import no server code. */
const belowSdk = [...sdkFiles, ...inDaemon('client', 'apimachinery', 'lib')];

const sdkLayers: Layers = {
  ...Object.fromEntries(sdkFiles.map((file) => [file, belowSdk])),
  'plugin-process': [...belowSdk, 'daemon/plugins'],
  'test-cluster': [
    ...belowSdk,
    ...clientSide,
    ...inCluster,
    ...inDaemon('node', 'api', 'store', 'controllers', 'kubelet', 'host'),
  ],
};

/** The rule of console/ is in biome.json, since Biome also reads JSX. */
const layers: ReadonlyMap<string, readonly string[] | 'anything'> = new Map(
  Object.entries({ daemon: daemonLayers, ctl: ctlLayers, sdk: sdkLayers }).flatMap(([top, table]) =>
    Object.entries(table).map(([layer, allowed]) => [
      `${top}/${layer}`,
      allowed === 'anything' ? allowed : allowed.map((name) => (name.includes('/') ? name : `${top}/${name}`)),
    ]),
  ),
);

/** The folders beside daemon/ that hold code. */
const otherFolders = ['ctl', 'sdk', 'console', 'examples', 'bin', 'scripts', 'site', 'test'];

/** Tests, fakes and models: they may import any layer, and only they may import each other. */
const testCode = /^test\/|\/testing\/|\.test\.ts$/;

const anyOf = (paths: readonly string[]): string =>
  `^(${paths.map((path) => layerPatterns[path] ?? path.replaceAll('.', '\\.')).join('|')})(/|$)`;

/** Returns the layer that holds a file, a folder or a layer. */
const layerOf = (path: string): string | undefined =>
  layers.has(path) ? path : layerTests.find(([, test]) => test.test(path))?.[0];
const layerTests = [...layers.keys()].map((layer) => [layer, new RegExp(anyOf([layer]))] as const);

/** The check `cycles` leaves out imports of types. In these folders they count too: add a folder once it has no such cycle. */
const withoutTypeCycles = inDaemon('config', 'api/registry', 'api/watchcache', 'volumes/node');

/** An import that is forbidden. */
interface Rule {
  readonly name: string;
  readonly from: RegExp;
  readonly to: RegExp;
  readonly except?: RegExp;
}

const rules: readonly Rule[] = [
  ...[...layers].flatMap(([layer, allowed]) =>
    allowed === 'anything'
      ? []
      : {
          name: `${layer} may import ${allowed.length === 0 ? 'no other folder' : `only ${allowed.join(', ')}`}`,
          from: new RegExp(anyOf([layer])),
          to: /^(daemon|ctl|sdk|console)\//,
          except: new RegExp(anyOf([layer, ...allowed])),
        },
  ),
  {
    name: `daemon/ must not import ${otherFolders.join(', ')}`,
    from: /^daemon\//,
    to: new RegExp(anyOf(otherFolders)),
  },
  { name: 'the product must not import test code', from: /^/, to: testCode },
  // An entry file loads all that it exports, so callers that need less have their own. Each file of rules/ is an entry.
  {
    name: 'import volumes through an entry file, index.ts or for-<caller>.ts',
    from: /^(?!daemon\/volumes\/)/,
    to: /^daemon\/volumes\//,
    except: new RegExp(`${anyOf([volumeRules, restic])}|/(index|for-[a-z]+)\\.ts$`),
  },
];

function importProblems(root: string, files: readonly string[]): string[] {
  const graph = importGraph(root, files);
  const problems: string[] = [];
  for (const [file, imports] of graph) {
    const rulesOfFile = rules.filter(({ from }) => from.test(file));
    for (const imported of imports) {
      if (!existsSync(join(root, imported))) problems.push(`${file} imports ${imported}: the import names no file`);
      for (const { name, to, except } of rulesOfFile)
        if (to.test(imported) && !except?.test(imported)) problems.push(`${file} imports ${imported}: ${name}`);
    }
  }

  const allowsNoCycle = new RegExp(anyOf(withoutTypeCycles));
  const reported = new Set<string>();
  for (const file of files) {
    const cycle = allowsNoCycle.test(file) && !reported.has(file) ? cycleThrough(graph, file) : undefined;
    if (cycle === undefined) continue;
    for (const member of cycle) reported.add(member);
    problems.push(
      `${file} imports ${cycle[0]}: this is part of a cycle, types included: move what the files share into a file below them`,
    );
  }
  return problems;
}

/** Returns the cycles that a table allows, each as "a → b → a". */
export function cyclesIn(table: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = [];
  const finished = new Set<string>();
  const visit = (layer: string, importers: readonly string[]): void => {
    if (finished.has(layer)) return;
    if (importers.includes(layer)) {
      cycles.push([...importers.slice(importers.indexOf(layer)), layer].join(' → '));
      return;
    }
    for (const imported of new Set(table.get(layer))) if (imported !== layer) visit(imported, [...importers, layer]);
    finished.add(layer);
  };
  for (const layer of table.keys()) visit(layer, []);
  return cycles;
}

/** The files at the top of sdk/ are one module. */
const moduleOf = (path: string): string => (/^sdk\/[^/]+\.ts$/.test(path) ? 'sdk' : (layerOf(path) ?? path));

function tableProblems(): string[] {
  const restricted = [...layers.keys()].filter((layer) => layers.get(layer) !== 'anything');
  const modules = new Map<string, string[]>();
  for (const [layer, allowed] of layers) {
    // "Anything" stands for the restricted layers of the same top folder.
    const paths = allowed === 'anything' ? restricted.filter((other) => other.startsWith(dirname(layer))) : allowed;
    modules.getOrInsert(moduleOf(layer), []).push(...paths.map(moduleOf));
  }
  return cyclesIn(modules).map(
    (cycle) => `scripts/lint/layers.ts allows the cycle ${cycle}: move the shared code down`,
  );
}

/** Returns the imports that break the layers, the folders that the table lacks, and its cycles. `files` are relative to `root`. */
export function layerProblems(root: string, files: readonly string[]): string[] {
  const code = files.filter((file) => /\/.*\.[cm]?[jt]sx?$/.test(file) && !file.startsWith('docs/'));
  const unknown = new Set(
    code
      .filter((file) => layerOf(file.replace('.test.ts', '.ts')) === undefined)
      .map((file) => (/^(daemon|ctl|sdk)\/[^/]+$/.test(file) ? file : dirname(file)))
      .filter((path) => !otherFolders.includes(path.split('/', 1)[0]!) || /^(ctl|sdk)\//.test(path)),
  );

  const product = code.filter(
    (file) => /^(daemon|ctl|sdk|console|bin)\//.test(file) && !file.endsWith('.tsx') && !testCode.test(file),
  );
  return [
    ...tableProblems(),
    ...[...unknown].map((folder) => `${folder} is in no layer: add it to scripts/lint/layers.ts`),
    ...importProblems(root, product),
  ];
}
