import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { NetworkPolicy, NetworkPolicySpec } from '../../apimachinery/types/networking-v1.ts';
import { policyRules } from './policy-rules.ts';

const podWithIp = (
  name: string,
  ip: string,
  more: Partial<Pod['spec']> = {},
  phase = 'Running',
  namespace = 'default',
): Pod =>
  pod(
    name,
    { nodeName: 'here', ...more },
    { namespace, labels: { app: name } },
    { phase, podIP: ip, podIPs: [{ ip }] },
  );
const policy = (name: string, spec: NetworkPolicySpec): NetworkPolicy => ({
  metadata: { name, namespace: 'default' },
  spec,
});
const namespaces = [{ metadata: { name: 'default', labels: { team: 'a' } }, spec: {} }];
const resolve = (pods: Pod[], ...policies: NetworkPolicy[]) =>
  policyRules({ nodeName: 'here', policies, pods, namespaces });
const web = { matchLabels: { app: 'web' } };

t.test('only pods of this node with addresses of their own are isolated', async (t) => {
  const pods = [
    podWithIp('web', '10.0.0.1'),
    podWithIp('web', '10.0.0.2', { nodeName: 'there' }),
    podWithIp('web', '10.0.0.3', { hostNetwork: true }),
    podWithIp('web', '10.0.0.4', {}, 'Succeeded'),
    podWithIp('web', '10.0.0.5', {}, 'Running', 'other'),
  ];
  const { ingress, egress, isolated } = resolve(pods, policy('p', { podSelector: web }));
  t.same([...ingress.pods], [['10.0.0.1', 'default/p']]);
  t.equal(egress.pods.size, 0);
  t.same(isolated, ['10.0.0.1']);
});

t.test('directions: by policyTypes, else ingress always and egress when it has rules', async (t) => {
  const directions = (spec: NetworkPolicySpec) => {
    const { ingress, egress } = resolve([podWithIp('web', '10.0.0.1')], policy('p', spec));
    return [ingress.pods.size, egress.pods.size];
  };
  t.same(directions({}), [1, 0]);
  t.same(directions({ egress: [{}] }), [1, 1]);
  t.same(directions({ policyTypes: ['Egress'] }), [0, 1]);
  t.same(directions({ policyTypes: ['Ingress', 'Egress'] }), [1, 1]);
});

t.test('pods under the same policies share rules; a rule keeps its key', async (t) => {
  const { ingress } = resolve(
    [podWithIp('web', '10.0.0.1'), podWithIp('web', '10.0.0.2'), podWithIp('db', '10.0.0.3')],
    policy('b', { podSelector: {}, ingress: [{}] }),
    policy('a', { podSelector: web, ingress: [{ from: [{ ipBlock: { cidr: '10.0.0.0/8' } }] }, {}] }),
  );
  t.same(Object.fromEntries(ingress.pods), {
    '10.0.0.1': 'default/a default/b',
    '10.0.0.2': 'default/a default/b',
    '10.0.0.3': 'default/b',
  });
  t.same(
    ingress.groups.get('default/a default/b')?.map((rule) => rule.key),
    ['ingress/default/a/0', 'ingress/default/a/1', 'ingress/default/b/0'],
  );
});

t.test('an empty list of peers is everybody, a selector that matches none is nobody', async (t) => {
  const peers = (spec: NetworkPolicySpec) =>
    resolve([podWithIp('web', '10.0.0.1')], policy('p', { podSelector: web, ...spec })).ingress.groups.get(
      'default/p',
    )?.[0]?.peers;
  t.equal(peers({ ingress: [{}] }), undefined);
  t.equal(peers({ ingress: [{ from: [] }] }), undefined);
  t.same(peers({ ingress: [{ from: [{ podSelector: { matchLabels: { app: 'x' } } }] }] }), { ips: [], blocks: [] });
  t.same(peers({ ingress: [{ from: [{ namespaceSelector: { matchLabels: { team: 'b' } } }] }] }), {
    ips: [],
    blocks: [],
  });
  t.same(peers({ ingress: [{ from: [{ namespaceSelector: {} }] }] }), { ips: ['10.0.0.1'], blocks: [] });
});

t.test('named ports belong to the destination: the selected pods, or the peers', async (t) => {
  const ports = (port: number) => ({ containers: [{ name: 'main', ports: [{ name: 'web', containerPort: port }] }] });
  const pods = [podWithIp('web', '10.0.0.1', ports(80)), podWithIp('db', '10.0.0.2', ports(90))];
  const spec = {
    podSelector: web,
    policyTypes: ['Ingress', 'Egress'],
    ingress: [{ ports: [{ port: 'web' }] }],
    egress: [{ ports: [{ port: 'web' }], to: [{ podSelector: { matchLabels: { app: 'db' } } }] }],
  };
  const { ingress, egress } = resolve(pods, policy('p', spec));
  t.same(ingress.groups.get('default/p')?.[0]?.ports?.named, [{ ip: '10.0.0.1', protocol: 'TCP', port: 80 }]);
  t.same(egress.groups.get('default/p')?.[0]?.ports?.named, [{ ip: '10.0.0.2', protocol: 'TCP', port: 90 }]);
});

t.test("a block that admits a node's address admits its address in the pod range, for ingress only", async (t) => {
  const nodes = [1, 2].map((n) => ({
    spec: { podCIDRs: [`10.244.${n}.0/24`, `fd00:${n}::/64`] },
    status: { addresses: [`192.0.2.${n}`, `2001:db8::${n}`].map((address) => ({ type: 'InternalIP', address })) },
  }));
  for (const [ipBlock, admitted] of [
    [{ cidr: '192.0.2.0/24', except: ['192.0.2.2/32'] }, ['10.244.1.0', '10.244.1.1']],
    [{ cidr: '0.0.0.0/0', except: ['10.244.0.0/16'] }, ['10.244.1.0', '10.244.1.1', '10.244.2.0', '10.244.2.1']],
    [{ cidr: '2001:db8::2/128' }, ['fd00:2::', 'fd00:2::1']],
    [{ cidr: '198.51.100.0/24' }, []],
  ]) {
    const policies = [policy('p', { ingress: [{ from: [{ ipBlock }] }], egress: [{ to: [{ ipBlock }] }] })];
    const pods = [podWithIp('web', '10.244.0.2')];
    const { ingress, egress } = policyRules({ nodeName: 'here', policies, pods, namespaces, nodes });
    t.same(
      [ingress, egress].map(({ groups }) => groups.get('default/p')[0].peers.ips),
      [admitted, []],
      ipBlock.cidr,
    );
  }
});

t.test('a peer that names Traefik or its namespace admits the proxy while that stands in for Traefik', async (t) => {
  const nodes = [{ spec: { podCIDRs: ['10.244.1.0/24'] } }];
  const system = { matchLabels: { 'kubernetes.io/metadata.name': 'kube-system' } };
  const traefik = { matchLabels: { 'app.kubernetes.io/name': 'traefik' } };
  const all = [...namespaces, { metadata: { name: 'kube-system', labels: system.matchLabels } }];
  for (const [peer, proxyIsTraefik, isAdmitted] of [
    [{ namespaceSelector: system }, true, true],
    [{ namespaceSelector: {}, podSelector: traefik }, true, true],
    [{ namespaceSelector: system }, false, false],
    [{ namespaceSelector: system, podSelector: web }, true, false],
    [{ podSelector: traefik }, true, false],
    [{ namespaceSelector: {} }, true, false],
  ]) {
    const policies = [policy('p', { ingress: [{ from: [peer] }] })];
    const pods = [podWithIp('web', '10.244.0.2')];
    const { ingress } = policyRules({ nodeName: 'here', policies, pods, namespaces: all, nodes, proxyIsTraefik });
    const blocks = ingress.groups.get('default/p')[0].peers.blocks.map(({ cidr }) => cidr);
    t.same(blocks, isAdmitted ? ['10.244.1.0/32'] : [], JSON.stringify(peer));
  }
});

t.test('a named port may be that of a sidecar, and of a pod within an ipBlock', async (t) => {
  const initContainers = [{ name: 'mesh', restartPolicy: 'Always', ports: [{ name: 'in', containerPort: 15 }] }];
  const egress = [{ to: [{ ipBlock: { cidr: '10.0.0.0/8' } }], ports: [{ port: 'in' }] }];
  const pods = [podWithIp('web', '10.0.0.1'), podWithIp('db', '10.0.0.2', { initContainers })];
  const [rule] = resolve(pods, policy('p', { podSelector: web, egress })).egress.groups.get('default/p')!;
  t.same(rule!.ports!.named, [{ ip: '10.0.0.2', protocol: 'TCP', port: 15 }]);
});
