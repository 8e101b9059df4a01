// What an admission plug-in adds to the create of a pod on Balsa, and what the same logic as a webhook adds on kube-apiserver.
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newCa, servingCertificate } from '../../daemon/api/testing/certificates.ts';
import { eventually } from '../../daemon/lib/testing/eventually.ts';
import {
  type ApiClient,
  connect,
  isApiError,
  mutatingwebhookconfigurations,
  namespaces,
  type Pod,
  pods,
  validatingwebhookconfigurations,
} from '../../sdk/index.ts';
import { withCleanUp } from './common/clean-up.ts';
import {
  ControlPlane,
  enterControlPlaneNetwork,
  kubernetesVersions,
  startBalsa,
  startKubernetes,
} from './common/control-planes.ts';
import { buildGoProgram, goFlags } from './common/go.ts';
import { figure, printHeader, printNote, printRow } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { sized } from './common/size.ts';

const options = new Options(['only', 'creates']);
const sides = options.choices('only', ['balsa', 'kubernetes']);
const creates = options.count('creates', sized(500, 5));
const warmUp = Math.ceil(creates / 2);
const path = (relative: string): string => join(import.meta.dirname, relative);

// Downloads come first: the private network has no way out.
const webhook = sides.has('kubernetes') ? buildGoProgram('webhook', [path('plugins/webhook.go')]) : '';
const peer = sides.has('kubernetes') ? `; ${kubernetesVersions()}` : '';
enterControlPlaneNetwork(import.meta.url);

/** Each is a namespace, whose labels select the hooks. */
const cases = { none: [], validate: ['validate'], mutate: ['mutate'], both: ['mutate', 'validate'] } as const;
type Case = keyof typeof cases;
const names = Object.keys(cases) as Case[];
const selectorOf = (hook: string) => ({ matchLabels: { [hook]: 'yes' } });

const podIn = (namespace: string, image = 'registry.example.com/web:1.4'): Pod => ({
  metadata: { generateName: 'web-', namespace, labels: { app: 'web' } },
  spec: {
    schedulerName: 'none',
    containers: [
      {
        name: 'web',
        image,
        ports: [{ containerPort: 8080 }],
        env: [{ name: 'MODE', value: 'production' }],
        resources: { requests: { cpu: '100m' }, limits: { memory: '128Mi' } },
        readinessProbe: { httpGet: { path: '/healthz', port: 8080 } },
      },
    ],
  },
});

/** Whether exactly the hooks of the case are in effect. */
async function hooksApply(client: ApiClient, name: Case): Promise<boolean> {
  const hooks: readonly string[] = cases[name];
  const { metadata } = await client.create(pods, podIn(name));
  const isRefused = await client.create(pods, podIn(name, 'web')).then(
    () => false,
    (error: unknown) => isApiError(error, 'Forbidden') || /needs a fixed tag/.test(String(error)),
  );
  return (
    (metadata.labels?.['team'] === 'none') === hooks.includes('mutate') && isRefused === hooks.includes('validate')
  );
}

/** Returns the median microseconds of a create. The cases take turns in a changing order, so that they meet the same conditions. */
async function measure(client: ApiClient): Promise<Record<Case, number>> {
  for (const name of names) {
    const labels = Object.fromEntries(cases[name].map((hook) => [hook, 'yes']));
    await client.create(namespaces, { metadata: { name, labels } });
    await eventually(`the hooks of ${name}`, () => hooksApply(client, name));
  }
  const times = new Map(names.map((name) => [name, [] as number[]]));
  for (let round = -warmUp; round < creates; round++)
    for (const [index] of names.entries()) {
      const name = names[index ^ (round & 3)]!;
      const started = performance.now();
      await client.create(pods, podIn(name));
      if (round >= 0) times.get(name)!.push((performance.now() - started) * 1000);
    }
  const medians = [...times].map(([name, all]) => [name, all.sort((a, b) => a - b)[all.length >> 1]]);
  return Object.fromEntries(medians);
}

async function startWithPlugins(plane: ControlPlane): Promise<void> {
  const directory = join(plane.directory, 'plugins');
  mkdirSync(join(directory, 'lib'), { recursive: true });
  copyFileSync(path('../../examples/plugins/pod-policy.ts'), join(directory, 'lib/policy.ts'));
  for (const hook of cases.both) {
    const admission = `resources, ${hook}, namespaceSelector: ${JSON.stringify(selectorOf(hook))}`;
    const source = `import policy from './lib/policy.ts';
const { resources, ${hook} } = policy.admission;
export default { admission: { ${admission} } };`;
    writeFileSync(join(directory, `${hook}.ts`), source);
  }
  await startBalsa(plane, [`--plugin-dir=${directory}`]);
  await plane.waitFor('get serviceaccount default');
}

async function startWithWebhooks(plane: ControlPlane): Promise<void> {
  const ca = newCa('webhook-ca');
  const { cert, key } = servingCertificate(ca, 'IP:127.0.0.1');
  const listen = '127.0.0.1:8443';
  await plane.start(webhook, goFlags({ listen, cert: plane.file('hook.crt', cert), key: plane.file('hook.key', key) }));
  await startKubernetes(plane);
  const client = connect(plane.kubeconfig);
  const resources = { mutate: mutatingwebhookconfigurations, validate: validatingwebhookconfigurations };
  for (const hook of cases.both)
    await client.create(resources[hook], {
      metadata: { name: hook },
      webhooks: [
        {
          name: `${hook}.example.com`,
          admissionReviewVersions: ['v1'],
          sideEffects: 'None',
          clientConfig: { url: `https://${listen}/${hook}`, caBundle: btoa(ca.cert) },
          rules: [{ apiGroups: [''], apiVersions: ['v1'], resources: ['pods'], operations: ['CREATE', 'UPDATE'] }],
          namespaceSelector: selectorOf(hook),
        },
      ],
    });
  client.close();
}

const run = (start: (plane: ControlPlane) => Promise<void>): Promise<Record<Case, number>> =>
  withCleanUp(async (scope) => {
    const plane = ControlPlane.create(scope);
    await start(plane);
    const client = connect(plane.kubeconfig);
    scope.teardown(() => client.close());
    return measure(client);
  });

const balsa = sides.has('balsa') ? await run(startWithPlugins) : undefined;
const kubernetes = sides.has('kubernetes') ? await run(startWithWebhooks) : undefined;

const cell = (value: number | undefined): string => (value === undefined ? '' : figure(value));
printNote(
  `Median of ${figure(creates)} creates of a pod, one at a time; the webhooks are a Go server on loopback${peer}.`,
);
printHeader(['µs', 'Balsa, plug-in', 'Kubernetes, webhook', 'share']);
printRow(['a create that no hook matches', cell(balsa?.none), cell(kubernetes?.none), '']);
for (const name of names.slice(1)) {
  const [ours, theirs] = [balsa, kubernetes].map((side) => side && side[name] - side.none);
  const share = ours === undefined || theirs === undefined ? '' : `${Math.round((100 * ours) / theirs)}%`;
  printRow([`added by ${cases[name].join(' and ')}`, cell(ours), cell(theirs), share]);
}
