import t, { type Test } from 'tap';
import { helmcharts } from '../apimachinery/balsa/helm-chart.ts';
import { traefikController } from '../apimachinery/balsa/traefik.ts';
import { controllerName } from '../apimachinery/ingress-class.ts';
import { ingressclasses, ingresses } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { loadConfig } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { startTraefikSwitch } from '../node/leader.ts';
import { TraefikSwitch } from './traefik-switch.ts';

const pollMs = { busy: 1, idle: 1_000_000 };

/** Starts the way back to the built-in proxy, for an Ingress with these annotations `router.*`. */
function switchBack(t: Test, router: Record<string, string>, servesTraefikClass = false) {
  const client = new FakeClient();
  client.seed(ingressclasses, { metadata: { name: 'balsa' }, spec: { controller: traefikController } });
  const annotations = Object.fromEntries(
    Object.entries(router).map(([name, value]) => [`traefik.ingress.kubernetes.io/router.${name}`, value]),
  );
  client.seed(ingresses, {
    metadata: { namespace: 'shop', name: 'admin', annotations },
    spec: { ingressClassName: 'balsa' },
  });
  const running = new TraefikSwitch({
    client,
    isChosen: false,
    hasBuiltIn: true,
    sharesNodePorts: true,
    servesTraefikClass,
    hasAcme: false,
    pollMs,
    logger: createLogger('test', 'silent'),
  });
  t.teardown(() => running.stop());
  const isBack = async () => (await client.list(ingressclasses)).items[0]?.spec.controller === controllerName;
  return eventually('an outcome', async () => running.problem() ?? ((await isBack()) && 'back'), 60_000, 5);
}

t.test('the way back publishes no Ingress that Traefik kept from port 80', async (t) => {
  for (const router of [{ entrypoints: 'vpn' }, { tls: 'true' }]) {
    t.match(await switchBack(t, router), /waits: the Ingress shop\/admin .*ingress-traefik-class=true/);
    t.equal(await switchBack(t, router, true), 'back');
  }
  for (const entrypoints of ['web', 'websecure', 'web,vpn']) t.equal(await switchBack(t, { entrypoints }), 'back');
});

t.test('a problem that lasts is checked less often', async (t) => {
  const timers = t.capture(globalThis, 'setTimeout', setTimeout);
  await switchBack(t, { entrypoints: 'vpn' });
  t.ok(await eventually('the long pause', () => timers.calls.some(({ args }) => args[1] === pollMs.idle), 60_000, 20));
});

t.test('the option makes the leader order both charts', async (t) => {
  const client = new FakeClient();
  const config = loadConfig({ dataDir: t.testdir(), nodeIp: '192.0.2.1', ingressController: 'traefik' }, {});
  const logger = createLogger('test', 'silent');
  const running = startTraefikSwitch({ leader: { clientFor: () => client } }, { config, logger });
  t.teardown(() => running.stop());
  await eventually('the first round', () => /not installed yet/.test(running.problem()), 60_000, 5);
  t.same((await client.list(helmcharts)).items.map(({ metadata }) => metadata.name).sort(), ['traefik', 'traefik-crd']);
});
