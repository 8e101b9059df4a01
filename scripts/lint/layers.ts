import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { projectRoot } from '../lib/project-files.ts';

interface Violation {
  readonly from: string;
  readonly to: string;
  readonly rule: { readonly name: string };
}

/** What a component may import: it reaches the cluster through the API, as any client does. */
const belowComponents = ['client', 'config', 'netlink', 'transport', 'apimachinery', 'lib'];

/** Each folder of daemon/, and the folders that it may import, types included. */
const layers: Readonly<Record<string, readonly string[] | 'anything'>> = {
  'main.ts': 'anything',
  node: 'anything',

  plugins: belowComponents,
  scheduler: belowComponents,
  controllers: belowComponents,
  kubelet: belowComponents,
  proxy: belowComponents,
  network: belowComponents,
  dns: belowComponents,
  ingress: [...belowComponents, 'haproxy'],
  gateway: [...belowComponents, 'haproxy'],
  haproxy: belowComponents,
  loadbalancer: belowComponents,
  cluster: [...belowComponents, 'store'],

  api: ['store', 'client', 'transport', 'apimachinery', 'lib'],
  store: ['raft', 'transport', 'lib'],
  raft: ['transport', 'lib'],

  client: ['apimachinery', 'lib'],
  config: ['apimachinery', 'lib'],

  apimachinery: ['lib'],
  transport: ['lib'],
  netlink: ['lib'],
  lib: [],
};

/** The folders beside daemon/ that hold code. */
const otherFolders = ['ctl', 'sdk', 'console', 'examples', 'bin', 'scripts', 'test'];

/** Tests, fakes and models: they may import any layer, and only they may import each other. */
const testCode = '^test/|/testing/|\\.test\\.ts$';

const inDaemon = (names: readonly string[]): string => `^daemon/(${names.join('|').replaceAll('.', '\\.')})(/|$)`;

const rules: readonly object[] = [
  ...Object.entries(layers).flatMap(([layer, allowed]) =>
    allowed === 'anything'
      ? []
      : {
          name: `${layer} may import ${allowed.length === 0 ? 'no other folder' : `only ${allowed.join(', ')}`}`,
          from: { path: inDaemon([layer]) },
          to: { path: '^daemon/', pathNot: inDaemon([layer, ...allowed]) },
        },
  ),
  {
    name: `daemon/ must not import ${otherFolders.join(', ')}`,
    from: { path: '^daemon/' },
    to: { path: `^(${otherFolders.join('|')})/` },
  },
  {
    name: 'the product must not import test code',
    from: { path: '^(daemon|ctl|sdk|console|bin)/' },
    to: { path: testCode },
  },
  // No other rule would see such an import.
  { name: 'the import names no file', from: {}, to: { couldNotResolve: true, path: '^\\.' } },
];

const configuration = {
  forbidden: rules.map((rule) => ({ ...rule, severity: 'error' })),
  options: {
    // TypeScript 7 has no API for other tools.
    parser: 'swc',
    // With that parser it cannot read JSX, so the console's .tsx files are left out.
    doNotFollow: { path: `node_modules|\\.tsx$|^scripts/|${testCode}` },
    exclude: { path: 'node_modules|proto/generated/|apimachinery/types/' },
    skipAnalysisNotInRules: true,
  },
};

/** Runs dependency-cruiser in a process of its own: below tsx it cannot load its parser. */
function cruise(root: string, files: readonly string[]): Violation[] {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-layers-'));
  try {
    const config = join(directory, 'config.json');
    writeFileSync(config, JSON.stringify(configuration));
    const args = ['--config', config, '--output-type', 'json', ...files];
    const program = join(projectRoot, 'node_modules/.bin/depcruise');
    const output = execFileSync(program, args, { cwd: root, encoding: 'utf8', maxBuffer: 1 << 28 });
    return JSON.parse(output).summary.violations;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Returns the imports that break the layers, and the folders that the table lacks. `files` are relative to `root`. */
export function layerProblems(root: string, files: readonly string[]): string[] {
  const code = files.filter((file) => /\/.*\.[cm]?[jt]sx?$/.test(file) && !file.startsWith('docs/'));
  const folders = new Set(code.map((file) => /^(daemon\/)?[^/]+/.exec(file)![0]));
  const unknown = [...folders].filter(
    (folder) => !otherFolders.includes(folder) && !Object.hasOwn(layers, folder.replace(/^daemon\//, '')),
  );

  const product = code.filter(
    (file) => /^(daemon|ctl|sdk|console|bin)\//.test(file) && !new RegExp(testCode).test(file),
  );
  return [
    ...unknown.map((folder) => `${folder} is in no layer: add it to scripts/lint/layers.ts`),
    ...cruise(
      root,
      product.filter((file) => !file.endsWith('.tsx')),
    ).map(({ from, to, rule }) => `${from} imports ${to}: ${rule.name}`),
  ];
}
