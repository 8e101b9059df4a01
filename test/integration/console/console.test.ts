import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { connect } from '../../../ctl/client/connection.ts';
import { causesText, findCauses } from '../../../ctl/status/causes.ts';
import { why } from '../../../ctl/why/index.ts';
import { readKubeconfig, writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { startCluster } from '../../../dist/testing.js';
import { markup, openPage, startChromium, startConsole } from './harness.ts';

/** `balsactl console` in Chromium, on a cluster with simulated nodes. */
t.setTimeout(900_000);
t.jobs = 1;

const directory = t.testdir({ browser: '#!/bin/sh\necho "$@" >"$0.part" && mv "$0.part" "$0.arguments"\n' });
const [cluster, browser] = await Promise.all([startCluster({ nodes: 2 }), startChromium()]);
t.teardown(() => Promise.all([browser.close(), cluster.stop()]));

const inShop = { namespace: 'shop' };
const deployment = (name, image = 'app:1') => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name, ...inShop, annotations: { note: markup } },
  spec: {
    selector: { matchLabels: { app: name } },
    template: { metadata: { labels: { app: name } }, spec: { containers: [{ name: 'main', image }] } },
  },
});
const service = (name) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name, ...inShop },
  spec: { selector: { app: name }, ports: [{ port: 80 }] },
});
const secret = (password) => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: 'db', ...inShop, annotations: { 'kubectl.kubernetes.io/last-applied-configuration': password } },
  data: { password: btoa(password) },
});
await cluster.apply([
  { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } },
  ...['api', 'web'].flatMap((name) => [deployment(name), service(name)]),
  {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { name: 'front', ...inShop },
    spec: { defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
  },
  secret('first-password'),
]);

execFileSync('chmod', ['+x', join(directory, 'browser')]);
const running = await startConsole([`--kubeconfig=${cluster.kubeconfigPath}`, 'console'], {
  env: { BROWSER: join(directory, 'browser') },
});
t.teardown(running.stop);
const opened = await eventually('the browser is opened', () =>
  readFileSync(join(directory, 'browser.arguments'), 'utf8').trim(),
);
const { page, faults } = await openPage(browser, opened);

const visit = (path, on = page) => on.evaluate((hash) => location.assign(hash), `#/${path}`);
const link = (name) => page.getByRole('link', { name });
const region = (name) => page.getByRole('region', { name, exact: true });
const hasFocus = (locator) => locator.and(page.locator(':focus-visible')).waitFor();

await t.test('the link opens once, and is in no command line', async (t) => {
  await page.getByText('Live', { exact: true }).waitFor();
  t.equal(page.url(), `${running.origin}/#/`);
  t.notMatch(opened, running.link.split('=')[1]);
  t.same(
    [fileURLToPath(opened), dirname(fileURLToPath(opened))].map((path) => statSync(path).mode & 0o777),
    [0o600, 0o700],
  );
  const sockets = readFileSync('/proc/net/tcp', 'utf8');
  const port = Number(new URL(running.origin).port).toString(16).toUpperCase().padStart(4, '0');
  t.match(sockets, `0100007F:${port} 00000000:0000 0A`, 'it listens on loopback');
  await page.reload();
  await page.getByText('Live', { exact: true }).waitFor();

  const second = await openPage(browser, running.link);
  await second.page.getByText('This console needs a new link').waitFor();
  await second.page.goto(await running.newLink());
  await second.page.getByText('Live', { exact: true }).waitFor();
  t.same(second.faults, []);
  await second.page.context().close();
});

await t.test('a page at another port can neither read the session nor use it', async (t) => {
  const other = createServer((request, response) => response.end(request.headers.cookie ?? 'no cookie'));
  await once(other.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => other.close().closeAllConnections());
  const stranger = await page.context().newPage();
  await stranger.goto(`http://127.0.0.1:${other.address().port}/`);
  t.same(await stranger.evaluate('[document.body.innerText, localStorage.length]'), ['no cookie', 0]);
  const session = await page.evaluate(() => localStorage.getItem('balsa-session'));
  const connect = (on) =>
    on.evaluate(`new Promise((resolve) => Object.assign(
      new WebSocket('${running.origin.replace('http', 'ws')}/streams/cluster', ['balsa-console', '${session}']),
      { onopen: ({ target }) => { resolve('open'); target.close(); }, onerror: () => resolve('refused') }))`);
  t.same([await connect(page), await connect(stranger)], ['open', 'refused'], 'even if it knew the session');
  const refusal = stranger.waitForEvent('console', (message) => message.text().includes('frame-ancestors'));
  await stranger.setContent(`<iframe src="${running.origin}/"></iframe>`);
  await refusal;
  await stranger.close();
});

await t.test('the overview has the leader, plots, and a fault with its cause until it is mended', async (t) => {
  await region('Control plane').getByText('leader').waitFor();
  for (const name of ['CPU of node-1', 'Memory of node-2'])
    await page.getByRole('img', { name }).locator('canvas').waitFor();
  const broken = deployment('broken');
  broken.spec.template.metadata.annotations = { 'balsa.io/simulate': JSON.stringify({ pullError: markup }) };
  await cluster.apply(broken, service('broken'));
  await region('Needs attention').getByText('Also affectsService broken').waitFor();
  await region('Needs attention').getByRole('link', { name: 'Deployment broken' }).click();
  await region('Why').getByText(markup).first().waitFor();
  await page.goBack();
  await region('Needs attention').getByText('cannot get its image').waitFor();
  await cluster.apply({ ...broken, spec: { ...broken.spec, replicas: 0 } });
  await link('Deployment broken').waitFor({ state: 'detached' });
  t.same(faults, []);
});

await t.test('by keyboard alone: search, walk the graph, scale, and go back', async (t) => {
  const { keyboard } = page;
  await keyboard.press('/');
  await hasFocus(page.getByRole('searchbox'));
  await keyboard.type('web');
  await link(/^Service api/).waitFor({ state: 'detached' });
  for (const key of ['Tab', 'Tab', 'Tab']) await keyboard.press(key);
  await hasFocus(link(/^Ingress front.* to web/));
  await keyboard.press('ArrowRight');
  await hasFocus(link(/^Service web.* to web/));
  await keyboard.press('ArrowRight');
  await hasFocus(link(/^Deployment web, healthy, 1\/1/));
  await keyboard.press('Enter');
  const scale = page.getByRole('button', { name: 'Scale' });
  await scale.waitFor();
  for (const key of ['Tab', 'Tab', 'Tab']) await keyboard.press(key);
  await hasFocus(scale);
  await keyboard.press('Enter');
  await hasFocus(page.getByLabel('Replicas'));
  await keyboard.type('5');
  await keyboard.press('Enter');
  await page.getByText('deployment.apps/web scaled to 5').waitFor();
  await hasFocus(scale);
  await page.goBack();
  await hasFocus(link(/^Deployment web, healthy, 5\/5/));
  t.equal(await page.getByRole('searchbox').inputValue(), 'web');
  await link(/^Pod web-/)
    .nth(4)
    .waitFor();
});

await t.test('restart and roll back ask first, and show a refusal', async (t) => {
  const dialog = page.getByRole('dialog');
  const ask = (name) => page.getByRole('button', { name }).click();
  const confirm = (name) => dialog.getByRole('button', { name }).click();
  const template = async () => (await cluster.get('deployment/api', inShop)).spec.template;
  await visit('object/Deployment/shop/api/yaml');
  await ask('Restart');
  await dialog.press('Escape');
  await dialog.waitFor({ state: 'detached' });
  t.equal((await template()).metadata.annotations, undefined);
  await ask('Restart');
  await confirm('Restart');
  await region('YAML').getByText('restartedAt').waitFor();
  await region('YAML').getByText('deployment.kubernetes.io/revision: "2"').waitFor();

  const pause = (paused) => cluster.apply({ ...deployment('api'), spec: { ...deployment('api').spec, paused } });
  await pause(true);
  await ask('Roll back');
  await confirm('Roll back');
  await dialog.getByText('you cannot rollback a paused deployment').waitFor();
  await pause(false);
  await confirm('Roll back');
  await page.getByText('rolled back to revision 1').waitFor();
  t.equal((await template()).metadata.annotations, undefined);
  await link('History').click();
  await region('History').getByText('by balsactl').first().waitFor();
  await region('History').locator('.removed', { hasText: 'restartedAt' }).waitFor();
});

await t.test('markup in names, annotations, events and history stays text', async (t) => {
  const name = '<img src=x onerror=alert(1)>';
  await cluster.apply({
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'Role',
    metadata: { name, ...inShop, annotations: { note: markup } },
  });
  const shows = async (tab, locator) => {
    await visit(`object/Role/shop/${encodeURIComponent(name)}/${tab}`);
    await locator.first().waitFor();
    t.equal(await page.locator('main :is(img, script)').count(), 0, tab);
  };
  await shows('', region('Annotations').getByText(markup));
  t.equal(await page.getByRole('heading', { level: 1 }).textContent(), name);
  await shows('yaml', region('YAML').getByText(markup));
  await shows('events', page.getByText('No recent events'));
  await cluster.apply({
    apiVersion: 'v1',
    kind: 'Event',
    metadata: { name: 'marked', ...inShop },
    involvedObject: { kind: 'Role', name, ...inShop },
    reason: '<script>',
    message: markup,
  });
  await shows('events', region('Events').getByText(markup));
  await cluster.apply({ apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'Role', metadata: { name, ...inShop } });
  await shows('history', region('History').locator('.removed', { hasText: markup }));
  await visit('object/Pod/shop/..');
  await page.getByRole('alert').getByText('may not be').waitFor();
});

await t.test("a Secret's values reach the browser only when asked for", async (t) => {
  await cluster.apply(secret('second-password'));
  const received = [];
  page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => received.push(payload)));
  await visit('object/Secret/shop/db/yaml');
  await region('YAML').getByText('password: (hidden)').waitFor();
  const history = page.waitForResponse(
    async (response) => response.url().endsWith('/history') && /Modified/.test(await response.text()),
  );
  await link('History').click();
  received.push(await (await history).text());
  t.match(received.join(), /hidden.*Modified/s);
  for (const password of ['first-password', 'second-password'])
    t.notMatch(received.join(), new RegExp(`${password}|${btoa(password)}`));
  await link('YAML').click();
  await page.getByLabel('Show values').check();
  await region('YAML').getByText(btoa('second-password')).waitFor();
});

const dialog = page.getByRole('dialog');
const editor = page.getByLabel('Manifest');
const press = (name, within = page) => within.getByRole('button', { name, exact: true }).click();
const retype = async (from, to) => editor.fill((await editor.inputValue()).replace(from, to));
const kubectl = (...args) =>
  execFileSync(
    'kubectl',
    [`--kubeconfig=${cluster.kubeconfigPath}`, `--cache-dir=${directory}`, '-n', 'shop', ...args],
    { encoding: 'utf8' },
  );
async function confirmWith(verb) {
  await press(verb, dialog);
  await dialog.waitFor({ state: 'detached' });
}

await t.test('a Secret is listed, edited, deleted and restored without its values', async (t) => {
  const annotated = secret('third-password');
  annotated.metadata.annotations.copy = 'third-password';
  await cluster.apply({ ...annotated, data: { ...annotated.data, user: btoa('fourth-password') } });
  await visit('');
  await region('Nodes').waitFor();
  const received = [];
  page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => received.push(payload)));
  const record = (response) => received.push(response.text());
  page.on('response', record);
  await visit('resources/Secret');
  await link(/^db$/).click();
  await link('Edit').click();
  await retype('copy:', 'moved:');
  await press('Review changes');
  await dialog.getByText('keeps a value only under its old key').waitFor();
  await press('Cancel');
  await press('Discard changes');
  await retype('user: (hidden)', `user: ${btoa('ada')}`);
  await press('Review changes');
  await dialog.getByText('- data.user: (hidden)').waitFor();
  t.equal(await dialog.getByRole('note').count(), 0);
  await confirmWith('Save');
  await press('Delete');
  await confirmWith('Delete');
  await visit('resources/Secret?namespace=shop&search=db');
  await link('Was db deleted?').click();
  await page.getByText('It does not exist').waitFor();
  await press('Undo');
  await confirmWith('Undo');
  t.match(await cluster.get('secret/db', inShop), { ...annotated, data: { ...annotated.data, user: btoa('ada') } });
  await link('History').click();
  await region('History').getByText('Deleted').waitFor();
  page.off('response', record);
  const text = (await Promise.all(received)).join();
  t.match(text, /Opaque.*Create secret\/db/s);
  t.notMatch(text, new RegExp(['-password', btoa('third-password'), btoa('fourth-password')].join('|')));
  await link('Summary').click();
  await page.getByLabel('Show values').check();
  await region('Data').getByText('third-password').waitFor();
});

const widget = (name, spec) => ({
  apiVersion: 'example.com/v1alpha1',
  kind: 'Pod',
  metadata: { name, ...inShop },
  spec,
});

await t.test(
  "custom resources have the server's columns, even with a built-in kind's name and an older version",
  async (t) => {
    const crd = (kind, plural, version) => ({
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: `${plural}.example.com` },
      spec: {
        group: 'example.com',
        scope: 'Namespaced',
        names: { kind, plural },
        versions: [
          {
            name: version,
            served: true,
            storage: true,
            schema: {
              openAPIV3Schema: {
                type: 'object',
                properties: { spec: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
              },
            },
            additionalPrinterColumns: [
              { name: 'Size', type: 'integer', jsonPath: '.spec.size' },
              { name: 'Note', type: 'string', jsonPath: '.spec.note', priority: 1 },
            ],
          },
        ],
      },
    });
    await cluster.apply(crd('Pod', 'widgets', 'v1alpha1'), crd('Gadget', 'gadgets', 'v1'));
    await eventually('the CRD is served', () => cluster.apply(widget('large', { size: 10, note: markup })));
    await page.keyboard.press(':');
    await hasFocus(page.getByRole('searchbox', { name: 'Kind' }));
    await page.keyboard.type('widgets');
    await page.getByRole('heading', { name: 'example.com' }).waitFor();
    await page.keyboard.press('Enter');
    await link('large').waitFor();
    await cluster.apply(widget('small', { size: 9 }));
    await link('small').waitFor();
    await press('Size');
    t.same(await region('Objects').getByRole('cell').allTextContents(), ['shop', 'small', '9', 'shop', 'large', '10']);
    await page.getByLabel('All columns').check();
    await region('Objects').getByText(markup).waitFor();
    await page.getByRole('searchbox', { name: 'Search' }).fill('SMA');
    await link('large').waitFor({ state: 'detached' });
    await link('small').click();
    await region('Details').waitFor();
  },
);

await t.test("an edit outlasts errors, navigation and a conflict, and keeps others' changes", async (t) => {
  const change = (spec) => kubectl('patch', 'widgets/small', '--type=merge', '-p', `{"spec":${spec}}`);
  const spec = () => kubectl('get', 'widgets/small', '-o', 'jsonpath={.spec}');
  await link('Edit').click();
  await retype('size: 9', 'size: 1 # mine\nspce: 1');
  await press('Review changes');
  await dialog.getByText('unknown field "spce"').waitFor();
  await press('Cancel');
  await retype('spce: 1', '');
  await link('Events').click();
  await link('Edit (unsaved)').click();
  await press('Review changes');
  await dialog.getByText('- spec.size: 9').waitFor();
  change('{"size":5,"id":9007199254740993}');
  await press('Save');
  await dialog.getByText('Not saved').waitFor();
  await dialog.getByText('someone else has changed spec.size.').waitFor();
  t.equal(spec(), '{"id":9007199254740993,"size":5}');
  t.match(await editor.inputValue(), 'size: 1 # mine');
  await confirmWith('Save');
  t.equal(spec(), '{"id":9007199254740993,"size":1}');

  await link('History').click();
  const created = region('History').locator('details', { hasText: 'Created' });
  await created.locator('summary').click();
  await press(/^Restore revision/, created);
  await dialog.getByText('+ spec.size: 9').waitFor();
  change('{"size":6}');
  await press('Restore', dialog);
  await dialog.getByText('Not restored').waitFor();
  await confirmWith('Restore');
  t.equal(spec(), '{"size":9}');
});

await t.test('delete spares a successor of the same name, and wants the name of a namespace', async (t) => {
  await press('Delete');
  kubectl('delete', 'widgets/small');
  await cluster.apply(widget('small', {}));
  await press('Delete', dialog);
  await dialog.getByText('another object has taken its name').waitFor();
  using client = connect({ kubeconfig: cluster.kubeconfigPath });
  const request = { resource: 'widgets', ...inShop, name: 'small', labelSelector: '', uid: 'earlier' };
  await t.rejects(client.delete(request), /UID in the precondition/, 'the server checks too');
  await visit('object/Namespace/-/shop');
  await page.getByRole('heading', { name: 'shop' }).waitFor();
  await press('Delete');
  t.ok(await dialog.getByRole('button', { name: 'Delete' }).isDisabled());
  await press('Cancel');
});

await t.test("a Service has its ports, a node's pods their namespace, and a plot its axis", async (t) => {
  await visit('object/Ingress/shop/front');
  await region('Rules').getByText('web:80').waitFor();
  await visit('object/Service/shop/web');
  await region('Ports').getByText('80/TCP').waitFor();
  await visit('object/Node/-/node-1');
  await region('Pods').getByRole('cell', { name: 'shop' }).first().waitFor();
  t.equal(await region('Usage').locator('.y-axis').first().textContent(), '100%50%0');
});

await t.test('a Deployment has its images, and a CronJob its schedule and runs', async (t) => {
  await visit('object/Deployment/shop/web');
  await region('Details').getByText('Images').waitFor();
  t.match(await region('Details').textContent(), 'Imagesapp:1');

  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'main', image: 'report:2' }] } };
  const metadata = { name: 'report', ...inShop };
  const spec = { schedule: '30 3 * * *', suspend: true, jobTemplate: { spec: { template } } };
  await cluster.apply({ apiVersion: 'batch/v1', kind: 'CronJob', metadata, spec });
  await visit('object/CronJob/shop/report');
  await region('Runs').getByText('It has no Job.').waitFor();
  t.match(await region('Details').textContent(), '30 3 * * *');
});

await t.test('a claim has its size, class and pods', async (t) => {
  const metadata = { name: 'files', ...inShop };
  const spec = {
    storageClassName: 'slow',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '3Gi' } },
  };
  await cluster.apply({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec });
  await visit('object/PersistentVolumeClaim/shop/files');
  await region('Pods').getByText('No pod uses this claim.').waitFor();
  t.match(await region('Details').textContent(), 'Size3Gi requestedStorage classslow');
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'files' } }];
  await cluster.apply({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata,
    spec: { volumes, containers: [{ name: 'main', image: 'app:1' }] },
  });
  await region('Pods').getByRole('link', { name: 'files' }).waitFor();
});

await t.test('status and the overview give the cause that why gives', async (t) => {
  using control = connect({ kubeconfig: cluster.kubeconfigPath });
  const unsettled = deployment('unsettled');
  unsettled.spec.template.spec.containers[0].envFrom = [{ configMapRef: { name: 'absent' } }];
  await cluster.apply({ ...unsettled, spec: { ...unsettled.spec, replicas: 2 } });
  const isOurs = ({ name }) => name.startsWith('unsettled');
  const unhealthyPods = await eventually('status names both pods', async () => {
    const found = (await control.status({})).unhealthyPods.filter(isOurs);
    return found.length === 2 && found;
  });
  const { causes } = await why(control, { resource: 'deployments', name: 'unsettled', ...inShop });
  const found = await findCauses(control, { unhealthyPods, unhealthyWorkloads: [] }, 600_000);
  t.same(
    found.causes.map(({ summary }) => summary),
    [causes[0].summary],
    'once for both pods',
  );
  await visit('');
  await region('Needs attention').getByText(causes[0].summary).waitFor();

  const silent = new Proxy({}, { get: () => () => new Promise(() => {}) });
  const late = await findCauses(silent, { unhealthyPods, unhealthyWorkloads: [] }, 1);
  t.match(causesText(late), /Not explained: pod.unsettled-\S+ in shop and 1 more \(/, 'a server that hangs');
});

await t.test('a node is cordoned, uncordoned and drained', async (t) => {
  const dialog = page.getByRole('dialog');
  await visit('object/Node/-/node-2');
  for (const [verb, unschedulable] of [
    ['Cordon', true],
    ['Uncordon', undefined],
  ]) {
    await press(verb);
    await press(verb, dialog);
    await page.getByText(`node/node-2 ${verb.toLowerCase()}ed`).waitFor();
    t.equal((await cluster.get('node/node-2')).spec.unschedulable, unschedulable);
  }
  const spec = { nodeName: 'node-2', containers: [{ name: 'main', image: 'app' }] };
  await cluster.apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'notebook' }, spec });
  await press('Drain');
  await dialog.getByText('pod default/notebook has no controller').waitFor();
  t.ok(await dialog.getByRole('button', { name: 'Drain' }).isDisabled());
  await dialog.getByLabel('Type its name').fill('node-2');
  await press('Drain', dialog);
  await page.getByText('node/node-2 drained').waitFor();
  await region('Pods').waitFor({ state: 'detached' });
  t.same(faults, []);
});

await t.test('a list may be larger than 4 MiB', async (t) => {
  const annotations = { filler: 'x'.repeat(250_000) };
  await cluster.apply(
    Array.from({ length: 18 }, (_, index) => ({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: `big-${index}`, annotations },
    })),
  );
  await visit('resources/ConfigMap?search=big-');
  await page.getByText('18 objects').waitFor();
  t.same(faults, []);
});

await t.test('the theme follows the system until it is switched', async (t) => {
  const isDark = () => page.evaluate('Number(/\\d+/.exec(getComputedStyle(document.body).backgroundColor)) < 128');
  t.equal(await isDark(), false);
  await page.emulateMedia({ colorScheme: 'dark' });
  t.equal(await isDark(), true);
  await page.getByRole('button', { name: 'Switch between light and dark' }).click();
  t.equal(await isDark(), false);
});

await t.test('a user who may only view one namespace', async (t) => {
  const keyFile = join(directory, 'ada.key');
  const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', keyFile];
  const request = execFileSync('openssl', ['req', '-new', ...newKey, '-subj', '/CN=<i>ada'], { stdio: 'pipe' });
  const [pending] = await cluster.apply(
    {
      apiVersion: 'certificates.k8s.io/v1',
      kind: 'CertificateSigningRequest',
      metadata: { name: 'ada' },
      spec: {
        request: request.toString('base64'),
        signerName: 'kubernetes.io/kube-apiserver-client',
        usages: ['client auth'],
      },
    },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'RoleBinding',
      metadata: { name: 'ada', ...inShop },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' },
      subjects: [{ kind: 'User', name: '<i>ada' }],
    },
  );
  kubectl('certificate', 'approve', pending.metadata.name);
  const { status } = await cluster.waitFor('csr/ada', (csr) => csr.status?.certificate !== undefined);
  const own = { cert: atob(status.certificate), key: readFileSync(keyFile, 'utf8'), ...inShop };
  const kubeconfig = join(directory, 'ada.kubeconfig');
  writeFileSync(kubeconfig, writeKubeconfig('balsa', 'ada', { ...readKubeconfig(cluster.kubeconfigPath), ...own }));
  const hers = await startConsole([`--kubeconfig=${kubeconfig}`, 'console']);
  t.teardown(hers.stop);

  const ada = await openPage(browser, hers.link);
  await ada.page
    .getByText('You may not list pods in all namespaces, so this shows those in shop. You may not list nodes')
    .waitFor();
  await ada.page.getByText('<i>ada ·').waitFor();
  await ada.page.getByText('Seeing the servers takes the right').waitFor();
  await ada.page.getByText('Live', { exact: true }).waitFor();
  await visit('workloads', ada.page);
  await ada.page.getByRole('link', { name: /^Deployment web/ }).click();
  await ada.page.getByRole('button', { name: 'Restart' }).click();
  await ada.page.getByRole('dialog').getByRole('button', { name: 'Restart' }).click();
  await ada.page.getByText(/You are not allowed to do this: .*cannot patch/).waitFor();
  await press('Cancel', ada.page);
  const refuses = async (verb) => {
    await ada.page
      .getByRole('dialog')
      .getByText(new RegExp(`You are not allowed to do this: .*cannot ${verb}`))
      .waitFor();
    await press('Cancel', ada.page);
  };
  await press('Undo', ada.page);
  await refuses('update');
  await press('Delete', ada.page);
  await press('Delete', ada.page.getByRole('dialog'));
  await refuses('delete');
  await ada.page.getByRole('link', { name: 'Edit' }).click();
  await ada.page.getByLabel('Manifest').press('Enter');
  await press('Review changes', ada.page);
  await refuses('update');
  await visit('resources/Service', ada.page);
  await ada.page.getByRole('cell', { name: 'web' }).waitFor();
  t.equal(await ada.page.getByLabel('Namespace').inputValue(), 'shop');
  await visit('object/Secret/shop/db', ada.page);
  await ada.page.getByText(/You are not allowed to do this: .*cannot get resource "secrets"/).waitFor();
  const session = await ada.page.evaluate(() => localStorage.getItem('balsa-session'));
  for (const name of ['cordon', 'drain']) {
    const reply = await ada.page.request.post(`${hers.origin}/calls/${name}`, {
      headers: { authorization: `Bearer ${session}`, origin: hers.origin },
      data: { kind: 'Node', namespace: '', name: 'node-1' },
    });
    t.match(await reply.text(), 'You are not allowed to do this', name);
  }
  t.same(ada.faults, []);
  await ada.page.context().close();
});

await t.test('the page says when balsactl has ended, and needs a link from the next one', async (t) => {
  await visit('workloads');
  t.equal(await running.stop(), 0);
  t.notOk(existsSync(fileURLToPath(opened)));
  await page.getByRole('alert').getByText('balsactl console does not answer').waitFor();
  await link(/^Deployment web/).waitFor();
  const next = await startConsole([
    `--kubeconfig=${cluster.kubeconfigPath}`,
    'console',
    `--port=${new URL(running.origin).port}`,
  ]);
  t.teardown(next.stop);
  await page.getByText('This console needs a new link').waitFor();
  t.same(faults, []);
});
