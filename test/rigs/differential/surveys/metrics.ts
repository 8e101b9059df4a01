import type { TestingHttp } from '../../../../daemon/api/testing/http.ts';
import type { Survey } from './survey.ts';

/** Those that Kubernetes calls stable or beta, and those that the dashboards and alerts of kubernetes-mixin ask for. */
const names = [
  ...['controller', 'step'].map((of) => `apiserver_admission_${of}_admission_duration_seconds`),
  ...['compilation', 'evaluation'].map((of) => `apiserver_cel_${of}_duration_seconds`),
  ...['executing_requests', 'executing_seats', 'inqueue_requests', 'limit_seats'].map(
    (of) => `apiserver_flowcontrol_current_${of}`,
  ),
  ...['dispatched_requests_total', 'nominal_limit_seats', 'request_wait_duration_seconds'].map(
    (of) => `apiserver_flowcontrol_${of}`,
  ),
  ...['total', 'duration_seconds', 'sli_duration_seconds'].map((of) => `apiserver_request_${of}`),
  'aggregator_unavailable_apiservice',
  'apiserver_client_certificate_expiration_seconds',
  'apiserver_current_inflight_requests',
  'apiserver_longrunning_requests',
  'apiserver_requested_deprecated_apis',
  'apiserver_response_sizes',
  'apiserver_storage_objects',
  'apiserver_storage_size_bytes',
  'apiserver_watch_events_total',
  'authentication_attempts',
  'authorization_attempts_total',
  'etcd_request_duration_seconds',
  'etcd_requests_total',
  'kubernetes_build_info',
];

interface Sample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

async function scrape(admin: TestingHttp): Promise<{ text: string; samples: Sample[] }> {
  const { text } = await admin.get('/metrics');
  const samples = [...text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(([, name, labels = '', value]) => ({
    name: name!,
    labels: Object.fromEntries(
      [...labels.matchAll(/(\w+)="((?:\\.|[^"\\])*)"/g)].map(([, key, label]) => [key, label]).sort(),
    ),
    value: Number(value),
  }));
  return { text, samples };
}

const maps = '/api/v1/namespaces/default/podtemplates';
const template = {
  apiVersion: 'v1',
  kind: 'PodTemplate',
  metadata: { name: 'a' },
  template: { spec: { containers: [{ name: 'a', image: 'a' }] } },
};
const requests: readonly (readonly [method: string, path: string, body?: object, type?: string])[] = [
  ['POST', `${maps}?dryRun=All`, template],
  ['POST', maps, template],
  ['POST', maps, template],
  ['GET', `${maps}/a`],
  ['GET', `${maps}/none`],
  ['GET', maps],
  ['GET', '/api/v1/podtemplates?fieldSelector=metadata.name=a'],
  ['GET', `${maps}?watch=1&timeoutSeconds=1`],
  ['PUT', `${maps}/a`, template],
  ['PATCH', `${maps}/a`, {}, 'merge-patch+json'],
  ['PATCH', `${maps}/a?fieldManager=m`, template, 'apply-patch+yaml'],
  ['DELETE', `${maps}/a`],
  ['DELETE', maps],
  ['GET', '/api/v1/namespaces/default/pods/a/log'],
  ['POST', '/api/v1/namespaces/default/pods/a/exec'],
  ['GET', '/apis/apps/v1/namespaces/default/deployments/a/scale'],
  ['GET', '/api/v1/namespaces/default/podtemplates-of-nobody'],
  ['GET', '/api/v1/componentstatuses/none'],
  ['GET', '/livez'],
];
const isOurs = ({ labels }: Sample) =>
  /^(podtemplates|deployments|componentstatuses)/.test(labels['resource'] ?? '') ||
  /^(log|exec|\/livez)$/.test(labels['subresource'] ?? '');

/** The metrics that Kubernetes promises, and under which labels requests are counted. */
export const metrics: Survey = async () => ({
  async visit({ admin, see }) {
    // One who is not exempt from priority and fairness.
    await admin.get('/version', { 'impersonate-user': 'u' });
    const counts = async () => {
      const { samples } = await scrape(admin);
      const counted = samples.filter((one) => one.name === 'apiserver_request_total' && isOurs(one));
      return new Map(counted.map(({ labels, value }) => [JSON.stringify(labels), value]));
    };
    for (const [index, [method, path, body, type = 'json']] of requests.entries()) {
      const before = await counts();
      await admin.send(method, path, body, { 'content-type': `application/${type}` });
      const grown = [...(await counts())].filter(([labels, value]) => value > (before.get(labels) ?? 0));
      see(
        `${index}: ${method} ${path}`,
        grown.map(([labels]) => JSON.parse(labels)),
      );
    }
    const { text, samples } = await scrape(admin);
    for (const name of names) {
      const type = new RegExp(`^# TYPE ${name} (\\w+)`, 'm').exec(text)?.[1];
      const own = samples.filter((sample) => sample.name === name || sample.name === `${name}_bucket`);
      const bounds = new Set(
        own.flatMap(({ labels }) => labels['le'] ?? []).map((bound) => Number(Number.parseFloat(bound).toPrecision(6))),
      );
      see(name, { type, labels: Object.keys(own[0]?.labels ?? {}).join(), bounds: [...bounds].join() });
    }
    see(
      'deprecated',
      samples.filter(
        ({ name, labels }) =>
          name === 'apiserver_requested_deprecated_apis' && labels['resource'] === 'componentstatuses',
      ),
    );
  },
});
