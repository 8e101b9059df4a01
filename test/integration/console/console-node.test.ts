import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { commandLinesOf } from '../../docs/command-lines.ts';
import { pages } from '../../docs/pages.ts';
import { demoPod } from '../../harness/manifests.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import { claim, deploymentWithClaim, inVolume, mountFileSystem, volumeOf } from '../../harness/volumes.ts';
import { markup, openPage, startChromium, startConsole } from './harness.ts';

/** The console's logs, terminal and backups with real containers, and the commands of its guide. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const node = createTestNode(t);
// Backups and restores keep a share of the disk free, which the host's disk may not have.
mountFileSystem(t, 'ext4', 160, join(node.dataDir, 'local-path'));
const { namespace } = node;
const [browser] = await Promise.all([startChromium(namespace), node.start()]);
const start = (...args) => startConsole([`--kubeconfig=${node.kubeconfig}`, ...args], { namespace });

const container = (name, script) => ({
  name,
  image: 'balsa.local/demo:v1',
  command: ['sh', '-c', script],
  env: [{ name: 'MARKUP', value: markup }],
  volumeMounts: [{ name: 'shared', mountPath: '/shared' }],
});
const pod = demoPod('talker', {
  volumes: [{ name: 'shared', emptyDir: {} }],
  containers: [
    container('main', 'echo "$MARKUP"; touch /shared/log; tail -n +1 -f /shared/log'),
    container(
      'once',
      '[ -e /shared/ran ] || { touch /shared/ran; echo first life; exit 1; }; echo second life; sleep 9999',
    ),
  ],
});
await eventually('the pod is created', () => node.apply(pod));
const inPod = (script) => node.kubectl(['exec', 'talker', '-c', 'main', '--', 'sh', '-c', script]);

const running = await start('console');
const { page, faults } = await openPage(browser, running.link);
const log = page.getByRole('log');
const terminal = page.getByRole('region', { name: 'Terminal' });

await t.test('the overview has the member and the usage of the node', async (t) => {
  await page.getByRole('listitem').filter({ hasText: node.name }).getByText('leader').waitFor();
  await page
    .getByRole('figure')
    .filter({ hasText: /Memory.*iB.*% of/ })
    .waitFor();
  t.same(faults, []);
});

await t.test('logs are text, follow, and stay bounded', async (t) => {
  await page.goto(`${running.origin}/#/object/Pod/default/talker/logs`);
  await log.getByText(markup).waitFor();
  t.equal(await log.locator('img, script').count(), 0);
  await inPod('seq 10000 >>/shared/log');
  await log.getByText('10000', { exact: true }).waitFor();
  t.equal(await log.locator('pre > div').count(), 2000);
  t.ok(await log.evaluate((element) => element.scrollHeight - element.scrollTop - element.clientHeight < 2));
});

await t.test('a search reads the whole log, or steps through the lines in view', async (t) => {
  const search = page.getByRole('searchbox');
  await search.fill('ALERT(1');
  await log.locator('mark').getByText('alert(1', { exact: true }).waitFor();
  t.equal(await log.textContent(), markup);
  await page.getByLabel('Only matches').uncheck();
  await search.fill('000');
  await page.getByText('2 of last 2,000 lines').waitFor();
  await search.press('Enter');
  t.equal(await log.locator('[aria-current]').textContent(), '9000');
});

await t.test('a terminal starts on request, follows the size of the window, and ends with its tab', async (t) => {
  const type = (line) => page.keyboard.insertText(line).then(() => page.keyboard.press('Enter'));
  const shells = async () =>
    (await inPod('ps -o tty,args')).split('\n').filter((line) => /^\d+,\d+ /.test(line)).length;
  const size = async () => {
    await type('clear; echo "size=$(stty size)"');
    return /size=(\d+) (\d+)/
      .exec(await terminal.locator('.xterm-rows').textContent())
      ?.slice(1)
      .map(Number);
  };
  await page.getByRole('link', { name: 'Terminal' }).click();
  t.equal(await shells(), 0);
  await page.getByRole('button', { name: 'Start a shell' }).click();
  await terminal.locator('.xterm-rows').getByText('#').waitFor();
  await type(`printf '\\033[38;2;1;200;3m%s\\033[0m\\n' "$MARKUP"`);
  await terminal.getByText(markup).waitFor();
  t.equal(await terminal.locator('img, script').count(), 0);
  t.equal(await terminal.getByText(markup).evaluate((element) => getComputedStyle(element).color), 'rgb(1, 200, 3)');
  await type('seq 50000; echo "done $((6 * 7))"');
  await terminal.getByText('done 42').waitFor();

  const [rows, columns] = await eventually('a size', size);
  await page.setViewportSize({ width: 900, height: 600 });
  await eventually('a smaller size', async () => {
    const now = await size();
    return now[0] < rows && now[1] < columns;
  });
  await type('exit');
  await page.getByText('The shell has ended.').waitFor();
  await page.keyboard.press('Shift+Tab');
  await page.getByRole('button', { name: 'Start a new shell' }).and(page.locator(':focus')).waitFor();
  await page.keyboard.press('Enter');
  await eventually('a shell', async () => (await shells()) === 1);
  await page.getByRole('link', { name: 'Logs' }).click();
  await eventually('no shell', async () => (await shells()) === 0);
});

await t.test('the log of another container, and of its previous life', async (t) => {
  await page.getByLabel('Container').selectOption('once');
  await log.getByText('second life').waitFor();
  await page.getByLabel('Previous').check();
  await log.getByText('first life').waitFor();
  t.equal(await log.textContent(), 'first life');
});

await t.test('a Service with a dead target port is unhealthy, and its pod has a usage', async (t) => {
  await node.kubectl(['expose', 'pod/talker', '--port=80']);
  await page.goto(`${running.origin}/#/workloads`);
  await page.getByRole('link', { name: /^Service talker, failing/ }).click();
  await page.getByRole('region', { name: 'Why' }).getByText('where nothing listens').waitFor();
  await page.locator('.object-header').getByText('broken').waitFor();
  await page
    .getByRole('region', { name: 'Pods' })
    .getByRole('cell', { name: /^[1-9]\d* [KM]iB$/ })
    .waitFor();
  t.same(faults, []);
});

await t.test("the guide's commands", async (t) => {
  const guide = pages.find(({ path }) => path === 'docs/guide/console.md');
  const commands = commandLinesOf({ ...guide, inlineCode: [] }).filter(({ words }) => words[0] === 'balsactl');
  t.equal(commands.length, 3);
  for (const { words } of commands) {
    const other = await start(...words.slice(1));
    t.match(other.link, words.includes('--port') ? 'http://127.0.0.1:8001/#token=' : '/#token=');
    if (words.includes('--namespace')) {
      await page.goto(other.link);
      await page.getByText('Showing only the namespace shop.').waitFor();
      await page.getByRole('link', { name: 'Workloads' }).click();
      await page.getByText('0 workloads · 0 pods').waitFor();
    }
    t.equal(await other.stop(), 0);
  }
});

await t.test('a claim shows what its volume uses, and that no backup repository is set', async (t) => {
  // No scheduled backup gets in the way, and those on request are Live.
  const annotations = { 'balsa.io/backup': 'false', 'balsa.io/backup-consistency': 'Live' };
  await node.apply(claim('data', { annotations }), deploymentWithClaim('data'));
  await inVolume(node, 'data', 'head -c 3145728 /dev/zero > file; sync file');
  await page.goto(`${running.origin}/#/resources/PersistentVolumeClaim`);
  await page.getByRole('cell', { name: '3 MiB' }).waitFor();
  await page.getByRole('link', { name: 'data', exact: true }).click();
  await page.getByRole('definition').getByText('3 MiB').waitFor();
  await page.getByRole('link', { name: 'Backups' }).click();
  await page.getByText('No backup repository is set').waitFor();
  t.same(faults, []);
});

await t.test('the page is stale while the server is away, and catches up', async (t) => {
  await page.goto(`${running.origin}/#/workloads`);
  await page.getByText('Live', { exact: true }).waitFor();
  await node.kill();
  await page.getByRole('alert').getByText('may be out of date').waitFor();
  await page.getByRole('link', { name: /^Pod talker/ }).waitFor();
  // The tests of backups use this restart to get a repository.
  const [repository, config] = [join(node.directory, 'repository'), join(node.directory, 'backup.yaml')];
  createRepository(repository, 'secret');
  writeFileSync(config, JSON.stringify({ repository, password: 'secret', keep: 'all' }));
  node.configure(`--backup-config=${config}`);
  await node.start();
  await node.kubectl(['create', 'service', 'clusterip', 'later', '--tcp=80']);
  await page.getByRole('link', { name: /^Service later/ }).waitFor();
  await page.getByText('Live', { exact: true }).waitFor();
  t.same(faults, []);
});

const dialog = page.getByRole('dialog');
const pressInDialog = (verb: string): Promise<void> => dialog.getByRole('button', { name: verb }).click();
const openRestore = (): Promise<void> => page.getByRole('button', { name: /^Restore backup/ }).click();
const fileOf = async (name: string): Promise<string> => join((await volumeOf(node, name)).path, 'file');

await t.test('a claim is backed up, and restored in place and into a new claim', async (t) => {
  const file = await fileOf('data');
  writeFileSync(file, 'saved');
  await page.goto(`${running.origin}/#/object/PersistentVolumeClaim/default/data/backups`);
  await page.getByText('This claim has no backups.').waitFor();
  await page.getByRole('button', { name: 'Back up now' }).click();
  await pressInDialog('Back up');
  const outcome = await page.getByText('Backup of data finished').textContent();
  const [, id] = /backup (\w{8})/.exec(outcome);
  await page.getByRole('row', { name: new RegExp(`^${id} .*Live.*a database in it may be damaged`) }).waitFor();

  writeFileSync(file, 'changed');
  await openRestore();
  await dialog.getByLabel('Type the name of the claim').fill('data');
  t.match(await dialog.textContent(), new RegExp(`${id} is \\w+ old.*files are replaced.*pods restart: data-`));
  t.equal(readFileSync(file, 'utf8'), 'changed', 'the dry run changes nothing');
  await pressInDialog('Restore');
  await page.getByText('Restore of data finished').waitFor();
  t.equal(readFileSync(file, 'utf8'), 'saved');

  await openRestore();
  await dialog.getByLabel('Into a new claim').check();
  await dialog.getByLabel('Name of the new claim').fill('copy');
  await pressInDialog('Restore');
  await page.getByText('Restore of copy finished').waitFor();
  t.equal(readFileSync(await fileOf('copy'), 'utf8'), 'saved');
  t.same(faults, []);
});

await t.test('claims that were backed up together are restored together, also if one is deleted', async (t) => {
  const volumes = [{ name: 'wal', persistentVolumeClaim: { claimName: 'wal' } }];
  const container = { volumeMounts: [{ name: 'wal', mountPath: '/wal' }] };
  await node.apply(claim('table'), claim('wal'), deploymentWithClaim('table', { volumes, container }));
  await inVolume(node, 'table', 'echo saved | tee file /wal/file');
  await node.balsactlOutput('volume', 'backup', 'table');
  await inVolume(node, 'table', 'echo changed | tee file /wal/file');
  await node.kubectl(['delete', 'deployment/table', 'pvc/wal']);

  await page.goto(`${running.origin}/#/object/PersistentVolumeClaim/default/table/backups`);
  await page
    .getByRole('row', { name: /Instant/ })
    .first()
    .getByRole('button')
    .click();
  await dialog.getByLabel('Type table to confirm').fill('table');
  t.match(await dialog.textContent(), /restored together:table from .*wal from .*is created again/);
  await pressInDialog('Restore');
  for (const name of ['table', 'wal']) {
    await page.getByText(`Restore of ${name} finished`).waitFor();
    t.equal(readFileSync(await fileOf(name), 'utf8'), 'saved\n');
  }

  await page
    .getByRole('row', { name: /Instant/ })
    .first()
    .getByRole('button')
    .click();
  await pressInDialog('Only this claim');
  await dialog.getByText('Restoring it alone can damage a database').waitFor();
  await pressInDialog('Cancel');
  t.same(faults, []);
});

await t.test('a restore refuses a claim that was recreated after the dialog opened', async (t) => {
  await page.goto(`${running.origin}/#/object/PersistentVolumeClaim/default/data/backups`);
  await page.getByRole('row', { name: /Live/ }).waitFor();
  await openRestore();
  await dialog.getByLabel('Type the name of the claim').fill('data');
  await node.kubectl(['delete', 'deployment/data', 'pvc/data']);
  await node.apply(claim('data'));
  await pressInDialog('Restore');
  await dialog.getByText('Not restored: another claim has taken its name').waitFor();
  await pressInDialog('Cancel');
  await page.getByRole('cell', { name: 'This backup is from an earlier claim of this name.' }).waitFor();
  t.same(faults, []);
  await browser.close();
  t.equal(await running.stop(), 0);
});
