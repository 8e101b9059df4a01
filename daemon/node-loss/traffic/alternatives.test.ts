import t from 'tap';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { Alternatives } from './alternatives.ts';

const lost = { addresses: ['10.244.1.2'], nodeName: 'far', targetRef: { kind: 'Pod' } };
const other = { addresses: ['10.244.0.2'], nodeName: 'here', targetRef: { kind: 'Pod' } };
const rule = { namespace: 'default', name: 'web', protocol: 'TCP', port: 80, nodePort: 30080 };
const rules = { ports: new Map([['web', { ...rule, clusterIp: '10.96.0.5', externalIps: [], loadBalancerIps: [] }]]) };

const slice = (name: string, endpoints: object[], choice?: string) => ({
  metadata: {
    name,
    namespace: 'default',
    labels: { 'kubernetes.io/service-name': name },
    annotations: choice ? { 'balsa.io/fast-failover': choice } : {},
  },
  addressType: 'IPv4',
  endpoints,
});

/** Which of three connections to the lost pod are reset. `earlier` are the slices at the time of the loss. */
async function resets(t, slices: object[], earlier = slices): Promise<string> {
  const client = new FakeClient();
  client.seed(endpointslices, ...slices);
  const informers = createSharedInformers(client, createLogger('test', 'silent'));
  t.teardown(() => informers.stop());
  const alternatives = new Alternatives(informers.informer(endpointslices), ({ nodeName }) => nodeName !== 'far');
  await informers.start();
  for (const one of earlier) alternatives.note(one);

  const hasAlternative = alternatives.read(rules);
  const ways = { clusterIP: ['10.96.0.5', 80], nodePort: ['192.0.2.1', 30080], direct: ['10.244.1.2', 8080] };
  const isReset = ([destination, destinationPort]) =>
    hasAlternative({ original: { destination, destinationPort }, reply: { source: '10.244.1.2' } });
  return Object.keys(ways)
    .filter((way) => isReset(ways[way]))
    .join(' ');
}

t.test('a connection is reset only if its client has somewhere else to go', async (t) => {
  const [all, throughService] = ['clusterIP nodePort direct', 'clusterIP nodePort'];
  const web = (endpoints: object[], choice = 'true') => slice('web', endpoints, choice);
  const unready = { ...other, conditions: { ready: false } };
  const deleted = { ...lost, conditions: { ready: false, terminating: true } };

  t.equal(await resets(t, [web([lost, other])]), all, 'two replicas');
  t.equal(await resets(t, [web([lost])]), '', 'the only endpoint');
  t.equal(await resets(t, [web([lost, unready])]), '', 'a replacement that is not Ready');
  t.equal(await resets(t, [web([lost, { ...other, nodeName: 'far' }])]), '', 'both replicas on the lost node');
  t.equal(await resets(t, [web([lost, other], '')]), '', 'a pod that runs once, beside a pod of another kind');
  t.equal(await resets(t, [web([deleted, other], '')]), all, 'a pod that runs once, after its eviction');
  t.equal(await resets(t, [web([other], '')], [web([lost], '')]), all, 'a pod that was deleted by force');
  t.equal(await resets(t, [web([deleted, other], 'false')]), '', 'a Service that has opted out');
  t.equal(await resets(t, [web([{ ...lost, targetRef: undefined }, other], '')]), all, 'endpoints that are no pods');
  t.equal(await resets(t, [web([{ ...lost, hostname: 'db-0' }, other])]), throughService, 'a pod with a DNS name');
  t.equal(await resets(t, [web([lost, other]), slice('primary', [lost], 'true')]), throughService, 'a primary');
  t.notMatch(await resets(t, [web([other])]), /direct/, 'a pod that no Service has listed');
});
