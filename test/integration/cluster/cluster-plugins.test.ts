import { readFileSync } from 'node:fs';
import t from 'tap';
import { isRunning } from '../../../daemon/lib/processes.ts';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { PluginDirectory, validator } from '../../../daemon/plugins/testing/plugin-directory.ts';
import { createTestNodes, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

/** Plug-ins and settings on two servers. */
requireRoot();
t.setTimeout(600_000);

const guard = validator(
  `if (map.metadata.name === 'loop') { writeFileSync(import.meta.dirname + '/../pid', String(process.pid)); for (;;); } if (map.metadata.name === 'bad') return 'no';`,
  "import { writeFileSync } from 'node:fs';",
  'timeoutSeconds: 30,',
);
const marker = `import { customResource } from 'balsa/sdk';
const resource = customResource({ group: 'example.com', kind: 'Mark', plural: 'marks', spec: { type: 'object' } });
export default { timeoutSeconds: 30, controller: { resource, reconcile: (_, { setStatus }) => setStatus({ by: import.meta.dirname }) } };`;
const [first, second] = createTestNodes(t, 2, '--role=server') as [TestNode, TestNode];
const [one, two] = [first, second].map((node) => {
  const directory = new PluginDirectory(t, { 'guard.ts': guard, 'marker.ts': marker });
  node.configure(`--plugin-dir=${directory.path}`);
  return directory;
}) as [PluginDirectory, PluginDirectory];
const create = async (node: TestNode, name: string) => (await node.tryKubectl(['create', 'configmap', name])).stderr;
/** A server that is slow to answer is left out of the output, so this asks until the output is complete. */
const exitCodeWith = (wanted: RegExp, ...command: string[]) =>
  eventuallySucceeds(String(wanted), async () => {
    const { code, stdout } = await first.balsactl(...command);
    if (!wanted.test(stdout)) throw new Error(stdout);
    return code;
  });
const markedBy = (directory: PluginDirectory) =>
  eventually(
    'the mark',
    async () => (await second.kubectl(['get', 'mark/m', '-o=jsonpath={.status.by}'])) === directory.path,
  );

await t.test('every server admits, and the leader reconciles', async (t) => {
  await first.start();
  const token = await first.createToken('server');
  await second.start(90_000, [`--join=${first.namespace.address}`, `--token=${token}`, '--disable=ingress']);
  for (const node of [first, second]) t.match(await create(node, 'bad'), /plug-in "guard" denied the request: no/);
  const input = '{"apiVersion": "example.com/v1", "kind": "Mark", "metadata": {"name": "m"}, "spec": {}}';
  await eventually('the CRD', () => second.kubectl(['create', '-f', '-'], { input }));
  await markedBy(one);
  t.equal(await exitCodeWith(/( running .*\n.*){4}/, 'plugin', 'list'), 0);
});

await t.test('a server whose flag differs is reported, and balsactl config changes both', async (t) => {
  t.equal(await exitCodeWith(/settings\/disable +unhealthy .*--disable is ingress here/, 'status'), 1);
  const classes = () => first.kubectl(['get', 'ingressclasses', '-o=name']);
  await eventually('the IngressClass', async () => /balsa/.test(await classes()));
  t.match(await first.balsactl('config', 'set', 'disable=ingress', 'request-timeout=0s'), {
    code: 1,
    stderr: /--request-timeout: 0s cannot work/,
  });
  t.match(await first.balsactl('config', 'set', 'disable=ingress', 'enable-admission-plugins=AlwaysPullImages'), {
    code: 0,
  });
  const run = ['run', 'p', '--image=a:1', '--dry-run=server', '-o=jsonpath={..imagePullPolicy}'];
  for (const node of [first, second])
    await eventually('the admission plug-in', async () => (await node.kubectl(run)) === 'Always');
  await eventually('no IngressClass', async () => (await classes()) === '');
  t.match((await second.balsactl('config')).stdout, /\ndisable +balsactl config set, by \S+ +ingress\n/);
});

await t.test('an edited plug-in reaches the other server, whose file is reported', async (t) => {
  const refusedWith = async (reason: RegExp) => {
    for (const node of [first, second])
      await eventually('the reload', async () => reason.test(await create(node, 'bad')));
  };
  two.write('guard.ts', guard.replace("'no'", "'never'"));
  await refusedWith(/request: never/);
  t.equal(await exitCodeWith(/guard.ts is version \w{12} here, but the cluster's version/, 'status'), 1);
  two.write('guard.ts', guard);
  await refusedWith(/request: no/);
});

await t.test('a killed balsad leaves no plug-in behind, and starts with the last good version', async (t) => {
  const looping = create(first, 'loop');
  const pid = await eventually('the loop', () => Number(readFileSync(`${one.root}/pid`, 'utf8')) || undefined);
  await first.kill();
  await eventually('the end of the plug-in', () => !isRunning(pid));
  await looping;
  one.write('guard.ts', guard.slice(0, -10));
  const starting = first.start();
  const answer = await eventually('an answer', async () => {
    const stderr = await create(first, 'bad');
    return (stderr === '' || /plug-in/.test(stderr)) && { stderr };
  });
  await starting;
  t.match(answer.stderr, /denied the request: no/, 'the first request is validated');
  t.match((await first.balsactl('status')).stdout, /plugins\/guard +unhealthy +0 +outdated: guard.ts:\d/);
  t.equal(await eventually('readyz', () => first.kubectl(['get', '--raw=/readyz'])), 'ok');
});

await t.test('the controller moves with the lead', async (t) => {
  for (const [node, directory] of [
    [first, one],
    [second, two],
  ] as const) {
    await eventually('the transfer', async () => (await first.balsactl('leader', 'transfer', node.name)).code === 0);
    t.ok(await markedBy(directory));
  }
});

await t.test('a server without --plugin-dir runs the plug-ins until their last file is deleted', async (t) => {
  await second.stop();
  await second.start(90_000, ['--plugin-dir=']);
  t.match(await create(second, 'bad'), /denied the request: no/);
  t.match(
    (await second.balsactl('plugin', 'remove', 'guard', '--yes')).stderr,
    `--plugin-dir on ${first.name} instead`,
  );
  one.remove('guard.ts');
  await eventually('the removal', async () => (await create(second, 'bad')) === '');
});
