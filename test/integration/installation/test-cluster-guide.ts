import { execFile, execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Test } from 'tap';
import { processesWith } from '../../../daemon/lib/processes.ts';
import { parsePage, root } from '../../docs/pages.ts';

const page = 'docs/guide/test-clusters.md';
const { blocks } = parsePage(page, readFileSync(join(root, page), 'utf8'));
export const examples = (language: string): string[] =>
  blocks.filter((block) => block.language === language).map(({ text }) => text);

const run = promisify(execFile);
const asNobody = ['--reuid=65534', '--regid=65534', '--clear-groups'];

/** Makes `project` a project that depends on the package at `installed`. */
export function createProject(project: string, installed: string): void {
  for (const folder of ['node_modules/@types', 'tmp']) mkdirSync(join(project, folder), { recursive: true });
  for (const folder of ['.', 'tmp']) chmodSync(join(project, folder), 0o777);
  symlinkSync(installed, join(project, 'node_modules/balsa'));
  symlinkSync(join(root, 'node_modules/@types/node'), join(project, 'node_modules/@types/node'));
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
}

/** Runs a shell script in the project as `nobody`, with these programs and kubectl on the PATH. */
export async function runAsNobody(project: string, script: string, bin: string): Promise<string> {
  const env = { PATH: `${bin}:${process.env['PATH']}`, TMPDIR: join(project, 'tmp'), HOME: project };
  return (await run('setpriv', [...asNobody, 'sh', '-ec', script], { cwd: project, env })).stdout;
}

/** Type-checks the guide's TypeScript as a user does, and runs it and the guide's script without root. */
export async function checkSimulatedClusters(t: Test, project: string, bin: string): Promise<void> {
  const wrong =
    "import { startCluster } from 'balsa/testing';\n// @ts-expect-error\nexport const start = () => startCluster({ node: 1 });";
  const sources = [...examples('ts'), wrong];
  for (const [index, text] of sources.entries()) writeFileSync(join(project, `${index}.test.ts`), text);
  const compilerOptions = {
    strict: true,
    noUncheckedIndexedAccess: true,
    module: 'nodenext',
    target: 'es2022',
    types: ['node'],
    lib: ['es2022', 'esnext.disposable'],
  };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  t.equal((await run(join(root, 'node_modules/.bin/tsc'), ['-p', project]).catch((failure) => failure)).stdout, '');
  t.teardown(() => {
    for (const pid of processesWith((words) => words.at(-1)?.startsWith(`balsa-test-cluster=${project}/`) === true))
      process.kill(pid, 'SIGKILL');
  });
  t.match(
    await runAsNobody(project, 'node --test --test-reporter=tap *.test.js', bin),
    `# pass ${sources.length}\n# fail 0`,
  );
  t.match(await runAsNobody(project, examples('sh')[0]!, bin), /condition met\ncluster dev removed\n$/);
  await t.rejects(runAsNobody(project, 'balsactl dev up --real', bin), /--real needs root/);
  t.same(readdirSync(join(project, 'tmp')), []);
}

/** What of this host a cluster with real nodes must leave as it was. A zombie, which has no command line, is init's to reap. */
const hostState = `ip -br address; ip route; iptables-save | grep ^-A || :; grep "$TMPDIR" /proc/self/mountinfo || :; ls -A "$TMPDIR"
  find /sys/fs/cgroup -maxdepth 2 -name "$id"; grep -ls "$id" /proc/[0-9]*/cgroup | sed s/cgroup/cmdline/ | xargs -r grep -ls . || :`;

/** Runs the guide's script for `--real`, and more before its last line, on a host network of its own. */
export async function checkRealCluster(t: Test, project: string, bin: string, demoArchive: string): Promise<void> {
  const lines = examples('sh')[1]!.trim().split('\n');
  const rename = `mkdir app; tar -xf "$0" -C app; sed -i s,balsa.local/demo,example.com/app,g app/index.json; tar -cf app.tar -C app oci-layout index.json blobs`;
  execFileSync('sh', ['-ec', rename, demoArchive], { cwd: project });
  const script = `ip link set lo up; echo 1 > /proc/sys/net/ipv4/ip_forward; id=none
    state() { ${hostState}; }
    state > before
    trap 'balsactl dev down' EXIT
    ${lines.slice(0, -1).join('\n')}
    id=$(ip -br link | grep -o '^balsadev[0-9a-f]*')
    other=$(kubectl get nodes -o name | cut -d/ -f2 | grep -v "$(kubectl get pod app -o jsonpath='{.spec.nodeName}')")
    kubectl run client --image balsa.local/demo:v1 --overrides '{"apiVersion": "v1", "spec": {"nodeName": "'$other'"}}'
    kubectl wait --for condition=Ready pod/client --timeout 2m
    address=$(kubectl get pod app -o jsonpath='{.status.podIP}')
    for try in $(seq 60); do kubectl exec client -- timeout 5 wget -qO- http://$address:8080/ && break; sleep 1; done
    state > during
    ${lines.at(-1)}
    state > after`;
  const env = {
    PATH: `${bin}:${process.env['PATH']}`,
    TMPDIR: join(project, 'tmp'),
    HOME: project,
    BALSA_ROLE: 'not for these nodes',
  };
  const { stdout } = await run('unshare', ['--net', 'sh', '-ec', script], { cwd: project, env });
  t.match(stdout, /imported on node-2/);
  t.match(stdout, /^hello from app /m, 'a pod reaches one on the other node');
  const [before, during, after] = ['before', 'during', 'after'].map((name) =>
    readFileSync(join(project, name), 'utf8'),
  );
  t.match(during, /MASQUERADE.*\/sys\/fs\/cgroup\S*\/balsadev.*\/proc\/\d+\/cmdline/s);
  t.equal(after, before);
}
