// Runs the examples of balsactl's help on a real node. ctl/help/help.test.ts parses all of them, and balsad's.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, readFileSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { parse } from 'yaml';
import { examples } from '../../../ctl/help/examples.ts';
import { argumentsOf } from '../../../ctl/help/testing/example-words.ts';
import { shellQuote } from '../../../daemon/lib/shell-quote.ts';
import { encryptSnapshot } from '../../../daemon/snapshots/encrypted-snapshot.ts';
import { imageArchive } from '../../../scripts/image-archive.mjs';
import { runCommand } from '../../harness/commands.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(900_000);

/** The examples that are only parsed, by what they need. */
const needs: Readonly<Record<string, RegExp>> = {
  'a second node': /node-2|^volume cancel|^volume convert .*--replicas/,
  'a person at a terminal or browser': / -it |^console$/,
  "this machine's service or home directory": /^(install|uninstall|upgrade|kubeconfig$)/,
  'a lost or orphaned volume, or a lost plugin': /^(volume (accept|remove|erase)|plugin remove)/,
  'a k3s cluster': /^migrate /,
  'minutes, until pods have read their new tokens': /^ca rotate/,
};
const runsUntilStopped = /^(console|port-forward|attach) /;
/** These find their files beside the bundle. */
const needsBundle = /^(dev|doctor)\b/;
/** These succeed once the cluster has caught up, and has finished the backup that it starts by itself. */
const mayBeEarly = /^(status|why|top|trace|volume backup|volume restore|snapshot restore .*--dry-run)\b/;

const node = createTestNode(t);
const inDirectory = (name: string): string => join(node.directory, name);
const image = 'balsa.local/demo:v1';
const env = {
  ...process.env,
  KUBECONFIG: node.kubeconfig,
  KUBE_EDITOR: 'sed -i s/Hello/Greetings/',
  TMPDIR: node.directory,
  BALSA_DATA_DIR: inDirectory('restored'),
  BALSA_RUN_DIR: inDirectory('restored-run'),
  BALSA_NODE_IP: node.namespace.address,
};
/** Stand in for the names in the examples. */
const actual = new Map([
  ['node-1', node.name],
  ['node/node-1', `node/${node.name}`],
  ['nginx', image],
  ['50Gi', '1Gi'],
]);
const addedFlags: readonly (readonly [RegExp, ...string[]])[] = [
  [/^doctor/, `--data-dir=${node.dataDir}`, `--run-dir=${node.runDir}`],
  [/^kubeconfig/, `--kubeconfig=${node.kubeconfig}`],
  [/^volume restore db( --no-group)?$/, '--yes'],
  [/^(compact|image remove|node drain (?!.*--dry-run))/, '--yes'],
  [/^snapshot restore --backup-config/, `--data-dir=${inDirectory('from-repository')}`],
];

const script = join(import.meta.dirname, 'in-one-process.ts');
const runner = spawn(...node.namespace.enter([process.execPath, ...process.execArgv, script, node.directory]), {
  env: { ...env, TMPDIR: process.env['TMPDIR'], SUDO_UID: undefined, SUDO_USER: undefined },
  stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
});
t.teardown(() => runner.kill());

async function balsactl(...args: string[]): Promise<string> {
  runner.send(args);
  const [{ code, output }] = await once(runner, 'message');
  if (code !== 0) throw new Error(`exit code ${code}: ${output}`);
  return output;
}

async function runBundle(args: readonly string[], endsAtOutput: boolean): Promise<void> {
  const child = spawn(...node.namespace.enter([...node.programs.balsactl, ...args]), { env, cwd: node.directory });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
    });
  if (endsAtOutput) child.stdout.once('data', () => child.kill());
  const [code] = await once(child, 'exit');
  if (code !== 0 && !child.killed) throw new Error(`exit code ${code}: ${output}`);
}

function runExample(line: string): Promise<unknown> {
  const added = addedFlags.flatMap(([pattern, ...flags]) => (pattern.test(line) ? flags : []));
  const args = [...line.split(' ').map((word) => actual.get(word) ?? word), ...added];
  if (runsUntilStopped.test(line) || needsBundle.test(line)) return runBundle(args, runsUntilStopped.test(line));
  return mayBeEarly.test(line) ? eventually(line, () => balsactl(...args)) : balsactl(...args);
}

const database = `
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: db}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: db}}]
      containers:
        - name: db
          image: ${image}
          command: [sh, -c, 'while echo running; do sleep 1; done']
          volumeMounts: [{name: data, mountPath: /data}]
`;

await t.test('the node has what the examples name', async () => {
  const web = readFileSync(new URL('../../../docs/examples/web.yaml', import.meta.url), 'utf8');
  writeFileSync(inDirectory('web.yaml'), web.replace('replicas: 3', 'replicas: 1'));
  writeFileSync(inDirectory('db.yaml'), database);
  createRepository(inDirectory('repository'), 'a long random text');
  writeFileSync(inDirectory('backup.yaml'), `repository: ${inDirectory('repository')}\npassword: a long random text\n`);
  writeFileSync(
    inDirectory('app.tar'),
    (await imageArchive([{ name: 'example.com/app:v1', files: [], config: {} }])).archive,
  );
  node.configure('--max-pods=500');
  await node.start();
  for (const file of ['web.yaml', 'db.yaml']) await balsactl('apply', '-f', file);
  for (const workload of ['deployment/web', 'statefulset/db']) await balsactl('rollout', 'status', workload);
  actual.set('abc123', parse(await balsactl('token', 'create', '-o', 'yaml')).token.split('.')[0]);

  const password = { text: 'a long random text', setting: 'snapshot-password-file' };
  writeFileSync(inDirectory('password'), password.text);
  await balsactl('snapshot', 'save', 'sunday.snapshot');
  const plain = createReadStream(inDirectory('sunday.snapshot'));
  await writeFile(inDirectory('monday.snapshot'), encryptSnapshot(plain, password, {}));
});

await t.test('bash completes namespaces and objects', async (t) => {
  const script = `balsactl() { ${node.programs.balsactl.map(shellQuote).join(' ')} "$@"; }
    ${await balsactl('completion', 'bash')}
    COMP_WORDS=(balsactl why deploy/w); COMP_CWORD=2; _balsactl; echo "\${COMPREPLY[@]}"`;
  t.equal((await runCommand(...node.namespace.enter(['bash', '-c', script]), { env })).stdout, 'deploy/web\n');
  t.equal(await balsactl('__complete', 'get', '-n', 's'), 'shop\n');
  t.equal(await balsactl('__complete', 'logs', 'db'), 'db-0\n');
  t.equal(await balsactl('__complete', '-n', 'shop', 'logs', 'db'), '');
});

await t.test('the examples succeed', async (t) => {
  t.setTimeout(800_000);
  for (const [, example] of Object.values(examples).flat()) {
    const line = argumentsOf(example).join(' ');
    if (!Object.values(needs).some((pattern) => pattern.test(line))) await t.resolves(runExample(line), line);
  }
});

await t.test('volume list takes -n, and options that cannot work say so', async (t) => {
  t.match(await balsactl('volume', 'list', '-n', 'default'), 'default/db');
  t.notMatch(await balsactl('volume', 'list', '-n', 'shop'), 'default/db');
  t.match(readFileSync(node.log, 'utf8'), 'this node accepts 500 pods, but its /24 has addresses for 253');
  const printed = await balsactl('config', 'set', 'oidc-signing-algs=ES256', 'oidc-signing-algs=PS256');
  t.match(printed, 'warning: --oidc-signing-algs has no effect');
  t.equal(await balsactl('config', 'get', 'oidc-signing-algs'), 'ES256,PS256\n');
  t.match(
    await balsactl('config', 'set', 'oidc-signing-algs+=RS256', 'oidc-signing-algs-=ES256'),
    /^(?=.*oidc-signing-algs: changed)(?=.*--oidc-signing-algs has no effect)/s,
  );
  t.equal(await balsactl('config', 'get', 'oidc-signing-algs'), 'PS256,RS256\n');
});
