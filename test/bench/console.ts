// The console in Chromium at 5,000 pods: how soon the graph is there, and how long frames take while it scrolls and pods change.
import { setTimeout as delay } from 'node:timers/promises';
import { workload } from '../../daemon/apimachinery/testing/objects.ts';
import type { Deployment } from '../../daemon/apimachinery/types/apps-v1.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { pods } from '../../daemon/apimachinery/types/resources.ts';
import { startCluster } from '../../dist/testing.js';
import { openPage, startChromium, startConsole } from '../integration/console/harness.ts';
import { withCleanUp } from './common/clean-up.ts';
import { figure, printHeader, printRow } from './common/markdown.ts';
import { residentMebibytes } from './common/processes.ts';
import { sized } from './common/size.ts';

const apps = sized(250, 2);
const replicas = 20;
const changesPerSecond = 50;
const seconds = sized(10, 1);

/** No scheduler takes these pods: 5,000 on simulated nodes take minutes to start, so the benchmark writes their status. */
function app(index: number): object[] {
  const name = `app-${index}`;
  return [
    { apiVersion: 'apps/v1', kind: 'Deployment', ...workload(name, { replicas }, { schedulerName: 'none' }) },
    { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { selector: { app: name }, ports: [{ port: 80 }] } },
  ];
}

/** Scrolls at every frame, and returns the milliseconds between frames. */
const scroll = `new Promise((resolve) => {
  const graph = document.querySelector('.graph');
  const times = [];
  requestAnimationFrame(function frame(now) {
    times.push(now);
    graph.scrollTop += 16;
    if (now - times[0] < ${seconds * 1000}) requestAnimationFrame(frame);
    else resolve(times.slice(1).map((time, index) => time - times[index]));
  });
})`;

await withCleanUp(async (scope) => {
  const cluster = await startCluster();
  scope.teardown(cluster.stop);
  await cluster.apply(Array.from({ length: apps }, (_, index) => app(index)).flat());
  const allHave = (count: 'replicas' | 'readyReplicas') =>
    cluster.waitFor<Deployment>('deployments', (all) => all.every(({ status }) => status?.[count] === replicas), {
      timeoutMs: 600_000,
    });
  const setReady = (pod: Pod, ready: boolean) => {
    const containerStatuses = [
      { name: 'main', image: 'app:1', imageID: '', restartCount: 0, ready, state: { running: {} } },
    ];
    const status = {
      phase: 'Running',
      conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
      containerStatuses,
    };
    const key = { namespace: 'default', name: pod.metadata.name ?? '' };
    return cluster.client.patch(pods, key, { status }, { type: 'merge', subresource: 'status' });
  };
  await allHave('replicas');
  const all = await cluster.get<Pod>('pods');
  for (let from = 0; from < all.length; from += 100)
    await Promise.all(all.slice(from, from + 100).map((pod) => setReady(pod, true)));
  await allHave('readyReplicas');
  const browser = await startChromium();
  scope.teardown(() => browser.close());

  const began = performance.now();
  const running = await startConsole([`--kubeconfig=${cluster.kubeconfigPath}`, 'console']);
  scope.teardown(async () => void (await running.stop()));
  const { page } = await openPage(browser, running.link);
  await page.getByRole('link', { name: 'Workloads' }).click();
  await page.getByText(`${(apps * replicas).toLocaleString('en')} pods`).waitFor();
  const startSeconds = (performance.now() - began) / 1000;

  const frames = async (): Promise<string[]> => {
    const sorted = (await page.evaluate<number[]>(scroll)).sort((a, b) => a - b);
    return [0.5, 0.99, 1].map((share) => figure(sorted[Math.ceil(share * sorted.length) - 1]!));
  };
  printHeader([`ms between frames, ${apps * replicas} pods`, 'median', '99th percentile', 'longest']);
  printRow(['scrolling', ...(await frames())]);
  const changing = all.filter((_, index) => index % 5 === 0).slice(0, seconds * changesPerSecond);
  const changes = changing.map((pod, index) =>
    delay((index * 1000) / changesPerSecond).then(() => setReady(pod, false)),
  );
  printRow([`scrolling while ${changesPerSecond} pods change each second`, ...(await frames())]);
  await Promise.all(changes);

  printHeader(['', 'value']);
  printRow(['seconds from the command to the graph', figure(startSeconds)]);
  printRow(['elements in the document', String(await page.locator('*').count())]);
  printRow(['MiB of balsactl', figure(residentMebibytes(running.pid))]);
});
