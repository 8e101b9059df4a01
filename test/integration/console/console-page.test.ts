import { once } from 'node:events';
import t from 'tap';
import { Access } from '../../../ctl/console/access.ts';
import { startHttpServer } from '../../../ctl/console/http-server.ts';
import { readAssets } from '../../../ctl/console/page.ts';
import { markup, openPage, startChromium } from './harness.ts';

/** The console's page on made-up data: 5,000 pods, and markup where the API would refuse it. */
t.setTimeout(600_000);
t.jobs = 1;

const row = (id, rest) => ({ id, health: 'healthy', status: 'Running', detail: '', ...rest });
const range = (count) => Array.from({ length: count }, (_, index) => String(index).padStart(4, '0'));
const apps = range(1000);
const rows = [
  ...range(500).map((index) => row(`Node//node-${index}`)),
  row('Ingress/a/all', { targets: apps.map((app) => `Service/a/app-${app}`) }),
  ...apps.flatMap((app) => [
    row(`Service/a/app-${app}`, { targets: [`Deployment/a/app-${app}`] }),
    row(`Deployment/a/app-${app}`),
    ...range(app === '0000' ? 2003 : 3).map((pod) =>
      row(`Pod/a/app-${app}-${pod}`, { owner: `Deployment/a/app-${app}` }),
    ),
  ]),
];
const connection = { user: 'ada', server: 'here', loaded: true, limits: [] };
const pairs = [[markup, markup]];
const object = {
  yaml: '',
  created: '',
  facts: pairs,
  labels: pairs,
  annotations: [],
  related: [],
  containers: [],
  data: pairs,
  tables: [{ title: markup, headings: [markup], rows: [[markup]] }],
};

let cluster = { socket: undefined, rows };
const update = (message) => cluster.socket.send(JSON.stringify(message));
const access = new Access();
const server = await startHttpServer({
  port: 0,
  access,
  assets: readAssets(new URL('../../../dist/', import.meta.url)),
  calls: { why: async () => ({ id: '', state: '', causes: [], checked: [], notChecked: [] }) },
  streams: {
    async cluster(socket, _, closed) {
      cluster = { ...cluster, socket };
      update({ rows: cluster.rows, connection, samples: [{ time: 1, nodes: [['node-0000', 1, 1]] }] });
      await once(closed, 'abort');
    },
    async list(socket, { namespace }, closed) {
      if (namespace !== 'slow')
        socket.send(JSON.stringify({ list: { namespaced: true, namespace, columns: [], rows: [] } }));
      await once(closed, 'abort');
    },
    async volumes(socket, { id }, closed) {
      const copies = [{ node: 'b', role: 'Standby', message: markup }];
      const replication = { health: 'warning', state: 'Degraded', message: markup, next: markup, copies };
      socket.send(JSON.stringify({ volumes: { [id]: { replication } } }));
      await once(closed, 'abort');
    },
    async object(socket, _, closed) {
      socket.send(JSON.stringify({ object }));
      await once(closed, 'abort');
    },
  },
});
t.teardown(server.stop);
const browser = await startChromium();
t.teardown(() => browser.close());
const { page, faults } = await openPage(browser, `http://127.0.0.1:${server.port}/#token=${access.newToken()}`);
const link = (name) => page.getByRole('link', { name });
const hasFocus = (name) => link(name).and(page.locator(':focus')).waitFor();
const isSmall = async (t, view) => t.ok((await page.locator('*').count()) < 1500, `${view} has a bounded document`);

await t.test('5,000 pods', async (t) => {
  await page.getByText('of 5,000 ready').waitFor();
  await isSmall(t, 'the overview');
  await link('Workloads').click();
  await page.getByText('1,000 workloads · 5,000 pods').waitFor();
  await link(/^Deployment app-0000/).click();
  await page.getByText('1–20 of 2003').waitFor();
  await isSmall(t, 'a workload');
  await page.goBack();
  await hasFocus(/^Deployment app-0000/);
  await isSmall(t, 'the top of the graph');
  await page.keyboard.press('End');
  await hasFocus(/^Deployment app-0999/);
  await link(/^Deployment app-0995/).waitFor();
  await isSmall(t, 'its end');
});

await t.test('the focus outlasts an update that removes its object', async (t) => {
  update({
    removed: rows.map(({ id }) => id).filter((id) => id.includes('app-0999')),
    rows: [row('Ingress/a/all', { targets: [] })],
  });
  await hasFocus(/^Service app-0998/);
  t.same(faults, []);
});

await t.test('a new connection replaces what the page had; markup in rows and labels stays text', async (t) => {
  cluster.rows = [row(`Deployment/${markup.replaceAll('/', '')}/${markup}`, { status: markup, detail: markup })];
  cluster.socket.terminate();
  await page.getByText('1 workload · 0 pods').waitFor();
  await page.getByText('Live', { exact: true }).waitFor();
  t.equal(await page.locator('.card b').textContent(), markup);
  t.equal(await page.locator('main :is(img, script)').count(), 0);
  await page.locator('.card').click();
  await page.getByRole('region', { name: 'Labels' }).getByText(markup).nth(1).waitFor();
  t.equal(await page.locator('main :is(img, script)').count(), 0);
  t.same(faults, []);
});

await t.test("a replicated claim shows its copies, and a node's report stays text", async (t) => {
  await page.evaluate(() => location.assign('#/object/PersistentVolumeClaim/a/data'));
  await page.getByText(`b: ${markup}`).waitFor();
  t.equal(await page.getByText('Degraded').count(), 1);
  t.equal(await page.locator('main :is(img, script)').count(), 0);
});

await t.test('a list says that it is loading, and shows nothing of the previous namespace meanwhile', async (t) => {
  await page.evaluate(() => location.assign('#/resources/Service'));
  await page.getByText('There are none').waitFor();
  update({ namespaces: ['slow'] });
  await page.getByLabel('Namespace').selectOption('slow');
  await page.locator('.stack').getByText('Loading…').waitFor();
  t.equal(await page.getByText('There are none').count(), 0);
});

await t.test("the top bar, the workloads and an object's tabs are in sight on a phone", async (t) => {
  const overflowOf = (selector) => page.locator(selector).evaluate((one) => one.scrollWidth - one.clientWidth);
  await page.setViewportSize({ width: 360, height: 740 });
  await page.getByLabel('Namespace').selectOption({ index: 0 });
  update({
    rows: [
      ...rows.filter(({ id }) => id.includes('app-0001')),
      row('Ingress/a/all', { targets: ['Service/a/app-0001'] }),
    ],
  });
  await link('Workloads').click();
  const { x, width } = await link(/^Deployment app-0001/).boundingBox();
  t.ok(x >= 0 && x + width <= 360, `the workload spans ${x} to ${x + width}`);
  t.equal(await overflowOf('.top'), 0, 'the top bar');
  await page.evaluate(() => location.assign('#/object/Pod/a/app-0001-0000'));
  t.equal(await overflowOf('.tabs'), 0, 'the tabs');
});
