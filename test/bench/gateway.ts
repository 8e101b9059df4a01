// Requests through a Gateway beside Traefik, then 1,000 HTTPRoutes changed under load. wrk, the proxy and the upstream share the machine.
//
// Both proxies have the same HTTPRoutes and backends, and Traefik has its default settings. wrk uses 64 connections,
// and the best of 2 runs of 5 s counts.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { condaEnvironment } from '../../scripts/lib/conda.ts';
import { installOnHost } from '../../scripts/lib/debian.ts';
import { serverPair } from '../harness/server-pair.ts';
import { createTestNode, eventually } from '../harness/test-node.ts';
import { withCleanUp } from './common/clean-up.ts';
import { figure, printHeader, printNote, printRow, ratio } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { cpuSeconds, startServer } from './common/processes.ts';
import { sized } from './common/size.ts';
import { crds, gatewayObjects, gatewayPorts, hostOf, httpRoute, upstreamConfig } from './gateway/configuration.ts';
import { startLoad } from './gateway/load.ts';

const options = new Options(['routes', 'seconds']);
const routeCount = options.count('routes', sized(1000, 20));
const seconds = options.count('seconds', sized(5, 1));
const rounds = sized(2, 1);

installOnHost(['wrk']);
const traefik = join(condaEnvironment(['traefik']), 'bin/traefik');

await withCleanUp(async (scope) => {
  const node = createTestNode(scope);
  const { namespace, directory } = node;
  const { address } = namespace;
  const file = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const run = async (name: string, ...command: string[]) => {
    const server = await startServer(...namespace.enter(command), directory, name);
    scope.teardown(() => server.stop());
    return server;
  };
  // kubectl validates a List itself. That would add its own time to the figures, and not Balsa's.
  const apply = (items: readonly object[]) =>
    node.kubectl(['apply', '--server-side', '--validate=false', '-f', '-'], {
      timeout: 300_000,
      input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    });
  const answers = (url: string, index: number, wanted: string) =>
    eventually(
      `${wanted} from ${url}`,
      async () => (await namespace.exec(['curl', '-sk', '-H', `host: ${hostOf(index)}`, url])) === wanted,
      900_000,
      200,
    );
  const routes = (count: number, service: string, tagged = false) =>
    Array.from({ length: count }, (_, index) => httpRoute(index, service, tagged));

  const pair = await serverPair('*.bench.test');
  await run('upstream', 'haproxy', '-db', '-f', file('upstream.cfg', upstreamConfig(address)));
  await node.start();
  await apply(crds);
  await eventually('the Gateway', () => apply(gatewayObjects(address, pair)));
  const peer = await run(
    'traefik',
    'env',
    `KUBECONFIG=${node.kubeconfig}`,
    traefik,
    ...Object.entries(gatewayPorts.traefik).map(([name, port]) => `--entrypoints.${name}.address=:${port}`),
    '--global.checknewversion=false',
    '--global.sendanonymoususage=false',
    '--providers.kubernetesgateway=true',
  );
  const urlsOf = (scheme: string): string[] =>
    Object.values(gatewayPorts).map((ports) => `${scheme}://${address}:${ports[scheme]}/`);

  printNote(
    `${(await namespace.exec(['haproxy', '-v'])).split(' ', 3).join(' ')}; Traefik ${/\d+\.\d+\.\d+/.exec(await namespace.exec([traefik, 'version']))} reading the same HTTPRoutes. 64 connections, the best of ${rounds} runs of ${seconds} s.`,
  );
  printHeader(['requests', 'Balsa /s', 'Traefik /s', 'ratio', 'Balsa CPU µs', 'Traefik CPU µs']);
  for (const [count, schemes] of [
    [1, ['http', 'https']],
    [routeCount, ['http']],
  ] as const) {
    await apply(routes(count, 'one'));
    for (const scheme of schemes) {
      const urls = urlsOf(scheme);
      for (const url of urls) await answers(url, count - 1, 'one');
      const pids = [Number(await namespace.exec(['cat', join(node.runDir, 'ingress/haproxy.pid')])), peer.pid];
      const best = urls.map(() => ({ rate: 0, cpu: 0 }));
      for (let round = 0; round < rounds; round++)
        for (const [side, url] of urls.entries()) {
          const before = cpuSeconds(pids[side]);
          const { requests, failed, rate } = await startLoad(node, url, count, seconds).result;
          if (failed > 0) throw new Error(`${failed} of ${requests} requests to ${url} failed`);
          if (rate > best[side].rate) best[side] = { rate, cpu: ((cpuSeconds(pids[side]) - before) * 1e6) / requests };
        }
      const [ours, theirs] = best;
      const title = `${scheme.toUpperCase()}, ${count === 1 ? 'one route' : `${figure(count)} routes`}`;
      const rates = [figure(ours.rate), figure(theirs.rate), ratio(ours.rate, theirs.rate)];
      printRow([title, ...rates, figure(ours.cpu), figure(theirs.cpu)]);
    }
  }

  printNote(
    'Both follow the same writes, and only Balsa is under load. Times count from the start of `kubectl apply`.',
  );
  printHeader([
    `${figure(routeCount)} routes changed under load`,
    'written, s',
    'Balsa serves the last, s',
    'Traefik, s',
    'requests',
    'failed',
  ]);
  for (const [title, service, tagged, wanted] of [
    ['to another Service', 'two', false, 'two'],
    ['each to a header filter of its own', 'one', true, `one${routeCount - 1}`],
  ] as const) {
    const began = performance.now();
    const elapsed = (): string => figure((performance.now() - began) / 1000);
    const [ours, theirs] = urlsOf('http');
    const load = startLoad(node, ours, routeCount, 1200);
    scope.teardown(load.stop);
    const written = await apply(routes(routeCount, service, tagged)).then(elapsed);
    const served = await Promise.all([
      answers(ours, routeCount - 1, wanted)
        .then(elapsed)
        .finally(load.stop),
      answers(theirs, routeCount - 1, wanted).then(elapsed),
    ]);
    const { requests, failed } = await load.result;
    printRow([title, written, ...served, figure(requests), String(failed)]);
    if (failed > 0) process.exitCode = 1;
  }
});
