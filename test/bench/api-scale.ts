import {
  clusterroles,
  configmaps,
  customresourcedefinitions,
  namespaces,
  pods,
  rolebindings,
  serviceaccounts,
} from '../../daemon/apimachinery/types/resources.ts';
import { clients, each, printHead, Rows, startBenchServer } from './api/bench-server.ts';
import { printNote } from './common/markdown.ts';
import { sized } from './common/size.ts';

/**
 * What size costs: memory and lists of 100,000 pods, writes while those lists go on, a permission check among 10,000 role
 * bindings, discovery with 100 custom resources. `BALSA_BENCH_PODS` for another number of pods.
 */
const podCount = Number(process.env['BALSA_BENCH_PODS'] ?? sized(100_000, 200));
const bench = await startBenchServer();
const { client } = bench;
const rows = new Rows();

const mebibytes = () => Math.round(process.memoryUsage().rss / 2 ** 20);

const template = {
  containers: [
    {
      name: 'web',
      image: 'registry.example/web:1.4.2',
      ports: [{ containerPort: 8080, name: 'http' }],
      env: [{ name: 'MODE', value: 'production' }],
      resources: { requests: { cpu: '100m', memory: '128Mi' }, limits: { memory: '256Mi' } },
    },
  ],
};

await client.create(namespaces, { metadata: { name: 'many' }, spec: {} });
await client.create(serviceaccounts, { metadata: { namespace: 'many', name: 'default' } });
await client.create(namespaces, { metadata: { name: 'written' }, spec: {} });
const before = mebibytes();
const began = performance.now();
await each(
  podCount,
  (index) =>
    client.create(pods, {
      metadata: { namespace: 'many', name: `web-${index}`, labels: { app: `web-${index % 100}` } },
      spec: template,
    }),
  256,
);
const filled = (performance.now() - began) / 1000;
printNote(
  `${podCount.toLocaleString('en')} pods created in ${filled.toFixed(0)} s: ${mebibytes()} MiB resident (${before} before)`,
);

const writes = {
  protocol: 'http/1.1',
  method: 'POST',
  path: '/api/v1/namespaces/written/configmaps',
} as const;
const body = (prefix: string) =>
  JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: `${prefix}-{n}` }, data: { n: '{n}' } });

const accepts = {
  'no list': undefined,
  'JSON lists': 'application/json',
  'protobuf lists': 'application/vnd.kubernetes.protobuf',
  'Table lists': 'application/json;as=Table;v=v1;g=meta.k8s.io',
  'metadata lists': 'application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io',
};

rows.begin();
const alone = await bench.run({ ...writes, body: body('alone') });
const perSecond = alone.count / alone.seconds / 2;
printHead(`${clients} writers, alone`);
await rows.print('as fast as they can', alone);
printHead('at half that rate');
for (const [index, [name, accept]] of Object.entries(accepts).entries()) {
  rows.begin();
  const lists =
    accept === undefined
      ? undefined
      : bench.run({ protocol: 'http/1.1', method: 'GET', path: '/api/v1/pods', accept, clients: 1 });
  const written = await bench.run({ ...writes, body: body(`during-${index}`), perSecond });
  const listed = await lists;
  await rows.print(`writes, ${name}`, written);
  if (listed !== undefined) await rows.print(`the ${name}`, listed);
}
printNote(`${mebibytes()} MiB resident`);

const bindings = sized(10_000, 20);
await client.create(clusterroles, {
  metadata: { name: 'bench-reader' },
  rules: [{ apiGroups: [''], resources: ['configmaps'], verbs: ['get', 'list'] }],
});
await each(bindings, (index) =>
  client.create(rolebindings, {
    metadata: { namespace: 'written', name: `binding-${index}` },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'bench-reader' },
    subjects: [{ kind: 'User', apiGroup: 'rbac.authorization.k8s.io', name: `user-${index}` }],
  }),
);
await client.create(configmaps, { metadata: { namespace: 'written', name: 'read' } });
const reader = bench.server.clientCertificate(`user-${bindings - 1}`, []);
printHead('get by a user of RBAC');
rows.begin();
const get = { protocol: 'http/1.1', method: 'GET', path: '/api/v1/namespaces/written/configmaps/read' } as const;
await rows.print(`one of ${bindings.toLocaleString('en')} role bindings`, await bench.run({ ...get, ...reader }));

const definitions = sized(100, 10);
await each(definitions, (index) =>
  client.create(customresourcedefinitions, {
    metadata: { name: `things${index}.bench${index % 10}.example.com` },
    spec: {
      group: `bench${index % 10}.example.com`,
      scope: 'Namespaced',
      names: {
        plural: `things${index}`,
        singular: `thing${index}`,
        kind: `Thing${index}`,
        listKind: `Thing${index}List`,
      },
      versions: [
        {
          name: 'v1',
          served: true,
          storage: true,
          schema: {
            openAPIV3Schema: {
              type: 'object',
              properties: { spec: { type: 'object', properties: { size: { type: 'integer' } } } },
            },
          },
        },
      ],
    },
  }),
);
printHead(`with ${definitions} CRDs`);
for (const path of ['/apis', '/apis/bench1.example.com/v1', '/openapi/v3']) {
  rows.begin();
  await rows.print(path, await bench.run({ protocol: 'http/1.1', method: 'GET', path }));
}
await bench.stop();
process.exit(0);
