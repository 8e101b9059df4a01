import t from 'tap';
import { ownDnsLabel } from '../../apimachinery/balsa/dns-service.ts';
import { serveApi } from '../testing/serve-api.ts';

const policies = '/apis/networking.k8s.io/v1/namespaces/default/networkpolicies';
const ports = [{ port: 53, protocol: 'UDP' }];
const dnsPods = { namespaceSelector: {}, podSelector: { matchLabels: { 'k8s-app': 'kube-dns' } } };
const policy = (name: string, peer: object) => ({
  metadata: { name },
  spec: { podSelector: {}, egress: [{ to: [peer], ports }] },
});

async function start(disabledParts: string[], labels: object = ownDnsLabel) {
  const { http } = await serveApi(t, { settings: { disabledParts } });
  const service = { metadata: { name: 'kube-dns', labels }, spec: { ports } };
  const { body } = await http.post('/api/v1/namespaces/kube-system/services', service);
  const warning = async () => (await http.post(`${policies}?dryRun=All`, policy('usual', dnsPods))).headers.warning;
  return { http, cidr: `${body.spec.clusterIP}/32`, warning };
}

t.test('with another policy engine, the usual rule for DNS gets a warning until its advice is followed', async (t) => {
  const { http, cidr, warning } = await start(['network-policy']);
  t.match(await warning(), `ipBlock ${cidr}`);

  const invalid = { podSelector: { matchExpressions: [{ key: 'a', operator: 'Near' }] }, namespaceSelector: {} };
  t.equal((await http.post(policies, policy('invalid', invalid))).code, 422);

  t.equal((await http.post(policies, policy('dns', { ipBlock: { cidr } }))).code, 201);
  t.equal(await warning(), undefined);
});

t.test("the rule gets no warning where it works: with Balsa's policy engine, and with CoreDNS", async (t) => {
  t.equal(await (await start([])).warning(), undefined);
  t.equal(await (await start(['network', 'network-policy', 'dns'], {})).warning(), undefined);
});
