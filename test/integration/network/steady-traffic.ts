// Asks the cluster DNS and some URLs without a pause until its input ends, then prints the counts and the failures as JSON.
// Nothing is tried twice.
import { Resolver } from 'node:dns/promises';
import { Agent, get } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';

const timeoutMs = 10_000;
const resolver = new Resolver({ timeout: timeoutMs, tries: 1 });
resolver.setServers(['10.96.0.10']);

const request = (url: string, agent: Agent | false) =>
  new Promise<void>((resolve, reject) => {
    get(url, { agent, signal: AbortSignal.timeout(timeoutMs) }, (response) =>
      response
        .on('error', reject)
        .on('end', () => (response.statusCode === 200 ? resolve() : reject(new Error(`status ${response.statusCode}`))))
        .resume(),
    ).on('error', reject);
  });

const { name, urls, keepAliveUrl } = JSON.parse(process.argv[2]);
const keepAlive = new Agent({ keepAlive: true });
const clients = {
  dns: () => resolver.resolve4(name),
  'keep-alive': () => request(keepAliveUrl, keepAlive),
  ...Object.fromEntries(Object.entries(urls).map(([kind, url]) => [kind, () => request(url, false)])),
};

let isDone = false;
process.stdin.resume().on('end', () => {
  isDone = true;
});
const failures: string[] = [];
const counts = await Promise.all(
  Object.entries(clients).map(async ([kind, ask], index) => {
    let count = 0;
    for (; !isDone && count < 100_000; count++) {
      await ask().catch((error) => failures.push(`${new Date().toISOString()} ${kind}: ${error.message}`));
      if (count === 0 && index === 0) console.error('started');
      await delay(20);
    }
    return [kind, count];
  }),
);
console.log(JSON.stringify({ counts: Object.fromEntries(counts), failures: failures.slice(0, 20) }));
keepAlive.destroy();
