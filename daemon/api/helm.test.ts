import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { parse } from 'yaml';
import { serveApi } from './testing/serve-api.ts';
import { crds, untilCrd } from './testing/set-up.ts';

const secrets = '/api/v1/namespaces/default/secrets';
const deployments = '/apis/apps/v1/namespaces/default/deployments';
const jobs = '/apis/batch/v1/namespaces/default/jobs';
const certificates = '/apis/certs.example.com/v1/namespaces/default/certificates';
const by = 'fieldManager=helm';

const release = (status: string) => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: 'sh.helm.release.v1.web.v1', labels: { name: 'web', owner: 'helm', status, version: '1' } },
  type: 'helm.sh/release.v1',
  data: { release: 'SDRzSUFBQUE=' },
});

const container = (extra: object) => ({ name: 'web', image: 'web:1', ...extra });
const deployment = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'web' },
  spec: {
    selector: { matchLabels: { app: 'web' } },
    template: {
      metadata: { labels: { app: 'web' } },
      spec: { containers: [container({ env: [{ name: 'A', value: '1' }] })] },
    },
  },
};

t.test('the requests of a Helm release', async (t) => {
  t.setTimeout(120_000);
  const { http } = await serveApi(t);

  const deployed = `${secrets}?labelSelector=name%3Dweb%2Cowner%3Dhelm%2Cstatus%3Ddeployed`;
  t.same((await http.get(deployed)).body.items, []);
  t.equal((await http.post(`${secrets}?${by}`, release('pending-install'))).code, 201);

  // The chart's definitions come first, and their objects as soon as they are established.
  const file = join(import.meta.dirname, '../../test/rigs/operators/certificates.yaml');
  t.equal((await http.post(`${crds}?${by}`, parse(readFileSync(file, 'utf8')))).code, 201);
  await untilCrd(http, 'certificates.certs.example.com');
  const discovery = await http.get('/apis', {
    accept: 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList',
  });
  t.match(discovery.text, '"certs.example.com"');
  const certificate = {
    apiVersion: 'certs.example.com/v1',
    kind: 'Certificate',
    metadata: { name: 'web', annotations: { 'meta.helm.sh/release-name': 'web' } },
    spec: { secretName: 'web-tls', issuerRef: { name: 'ca' } },
  };
  t.equal((await http.post(`${certificates}?${by}&fieldValidation=Strict`, certificate)).code, 201);

  // A hook is a Job that is deleted before the next one.
  const hook = {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name: 'hook', annotations: { 'helm.sh/hook': 'pre-upgrade' } },
    spec: { template: { spec: { restartPolicy: 'Never', containers: [container({})] } } },
  };
  t.equal((await http.post(`${jobs}?${by}`, hook)).code, 201);
  t.equal((await http.get(`${jobs}?fieldSelector=metadata.name%3Dhook`)).body.items.length, 1);
  t.equal((await http.delete(`${jobs}/hook`, { propagationPolicy: 'Background' })).code, 200);

  // An upgrade patches what has changed between the two manifests, by the merge keys of built-in kinds.
  t.equal((await http.post(`${deployments}?${by}`, deployment)).code, 201);
  const change = {
    name: 'web',
    image: 'web:2',
    '$setElementOrder/env': [{ name: 'B' }],
    env: [
      { name: 'B', value: '2' },
      { name: 'A', $patch: 'delete' },
    ],
  };
  const upgraded = await http.patch(`${deployments}/web?${by}`, 'strategic-merge-patch+json', {
    spec: { template: { spec: { '$setElementOrder/containers': [{ name: 'web' }], containers: [change] } } },
  });
  t.match(upgraded.body.spec.template.spec.containers, [{ image: 'web:2', env: [{ name: 'B', value: '2' }] }]);
  t.equal(upgraded.body.spec.template.spec.containers[0].env.length, 1);
  const same = await http.patch(`${deployments}/web?${by}`, 'strategic-merge-patch+json', {});
  t.equal(
    same.body.metadata.resourceVersion,
    upgraded.body.metadata.resourceVersion,
    'nothing changed, nothing written',
  );
  const renamed = await http.merge(`${certificates}/web?${by}`, { spec: { secretName: 'new' } });
  t.match(renamed.body, { spec: { secretName: 'new', issuerRef: { name: 'ca' } }, metadata: { generation: 2 } });

  t.equal((await http.put(`${secrets}/sh.helm.release.v1.web.v1?${by}`, release('deployed'))).code, 200);
  t.match((await http.get(deployed)).body.items, [
    { type: 'helm.sh/release.v1', metadata: { labels: { status: 'deployed' } } },
  ]);
});
