import t from 'tap';
import { events, ingressclasses, ingresses } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { reportUnservedIngresses } from './unserved-ingresses.ts';

t.test('an Ingress that nothing serves gets an event with the way out', async (t) => {
  const [client, clock] = [new FakeClient(), new ManualClock()];
  for (const [name, controller] of Object.entries({ balsa: 'balsa.io/haproxy', alb: 'ingress.k8s.aws/alb' }))
    client.seed(ingressclasses, { metadata: { name }, spec: { controller } });
  const served = { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } };
  for (const [name, ingressClassName, status] of [
    ['served', 'gce', served],
    ['k3s', 'traefik'],
    ['bare'],
    ['slow', 'alb'],
  ])
    client.seed(ingresses, { metadata: { namespace: 'shop', name }, spec: { ingressClassName }, status });
  const running = reportUnservedIngresses({ client, clock, logger: createLogger('test', 'silent') });
  t.teardown(() => running.stop());
  const told = async (): Promise<Record<string, string>> => {
    const { items } = await client.list(events);
    return Object.fromEntries(items.map((event) => [event.involvedObject.name, `${event.reason} ${event.message}`]));
  };
  const isTold = async (): Promise<boolean> => {
    clock.advance(100_000);
    return 'slow' in (await told());
  };
  await eventually('the last event', isTold, 60_000, 5);
  t.same(Object.keys(await told()).sort(), ['bare', 'k3s', 'slow']);
  t.match(await told(), {
    k3s: /^NoController .*IngressClass traefik does not exist.*ingress-traefik-class=true.*ingress-controller=traefik$/,
    bare: /^NoController .*names no IngressClass. Set ingressClassName to one of: alb, balsa$/,
    slow: /^NoAddress the controller of class alb/,
  });
});
