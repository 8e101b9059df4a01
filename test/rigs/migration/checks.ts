// What must hold after a move. Each check throws.
import assert from 'node:assert/strict';
import { helmcharts } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import * as kinds from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { chart, namespace, widgets } from './application/deploy.ts';
import type { Move } from './move.ts';
import { timeoutMs } from './source/cluster.ts';

const retry = eventuallyWithin(timeoutMs, 500);

/** What each kind keeps, besides its UID, age and owners. */
const keptFields = [
  [kinds.services, ({ spec }) => [spec.clusterIPs, spec.ports]],
  [kinds.persistentvolumeclaims, ({ spec, status }) => [spec.volumeName, status.phase]],
  [kinds.jobs, ({ status }) => [status.succeeded, status.failed, status.startTime, status.conditions]],
  [kinds.cronjobs, ({ spec }) => spec.schedule],
  [kinds.deployments, ({ metadata }) => metadata.annotations['deployment.kubernetes.io/revision']],
  [kinds.replicasets, ({ spec }) => spec.replicas],
  [kinds.statefulsets, ({ status }) => [status.currentRevision, status.updateRevision]],
  [kinds.controllerrevisions, ({ revision }) => revision],
  [kinds.configmaps, ({ data }) => data],
  [kinds.secrets, ({ data }) => data],
  [kinds.ingresses, ({ spec }) => spec.rules],
  [widgets, ({ status }) => status],
] as const;

/** Each cluster has its own. Balsa's Helm controller records a revision when it adopts a release. */
const notKept = /\/(kubernetes|kube-root-ca\.crt|sh\.helm\.release\.v1\.blog\..*)$/;

export async function applicationState(client: ApiClient): Promise<Record<string, unknown>> {
  const state = {};
  for (const [resource, fieldsOf] of keptFields)
    for (const object of (await client.list(resource)).items) {
      const { uid, creationTimestamp, ownerReferences } = object.metadata;
      if (['default', namespace].includes(object.metadata.namespace) && !notKept.test(keyOf(object)))
        state[`${resource.kind} ${keyOf(object)}`] = [uid, creationTimestamp, ownerReferences, fieldsOf(object)];
    }
  return state;
}

async function assertAnswers(host: TestNode, url: string, hostHeader: string, wanted: RegExp): Promise<void> {
  const curl = ['curl', '-sS', '--noproxy', '*', '-m', '5', '-H', `Host: ${hostHeader}`, url];
  await retry(`${url} answers`, async () => assert.match(await host.namespace.exec(curl), wanted) ?? true);
}

/** Both releases answer at their cluster IPs and node ports, and if `ingress` is set, at their Ingresses. */
export async function assertServes(client: ApiClient, host: TestNode, { ingress = true } = {}): Promise<void> {
  const { address } = host.namespace;
  for (const { metadata, spec } of (await client.list(kinds.services, { namespace })).items)
    for (const at of [spec.clusterIP, `${address}:${spec.ports[0].nodePort}`, ...(ingress ? [address] : [])])
      await assertAnswers(host, `http://${at}/`, `${metadata.name}.example.com`, new RegExp(`from ${metadata.name}-`));
}

/** A pod can be started, finds a Service by its name, and reads what the Job has written once. */
export async function assertJobRanOnce({ target }: Move): Promise<void> {
  const volumes = [{ name: 'runs', persistentVolumeClaim: { claimName: 'runs' } }];
  const command = ['sh', '-c', 'cat /runs/log; until wget -qO- http://web; do sleep 1; done 2>/dev/null'];
  const container = { command, volumeMounts: [{ name: 'runs', mountPath: '/runs' }] };
  await target.apply(
    pod('reader', { image: 'balsa.local/demo:v1', restartPolicy: 'Never', container, volumes }, { namespace }),
  );
  const reader = [`--namespace=${namespace}`, 'pod/reader'];
  await target.kubectl(['wait', '--for=jsonpath={.status.phase}=Succeeded', '--timeout=300s', ...reader], {
    timeout: timeoutMs,
  });
  assert.match(await target.kubectl(['logs', ...reader]), /^ran\nhello from web-\S+ \(v2\)\n$/);
  await target.kubectl(['delete', ...reader]);
}

export async function assertWebhookGuards({ client }: Move): Promise<void> {
  const widget = { apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'new', namespace } };
  await assert.rejects(client.create(widgets, widget), /closed\.example\.com/);
}

/** The release has its history, and the HelmChart its chart, which k3s served. */
export async function assertHelmWorks({ client, target }: Move): Promise<void> {
  const helm = (...args: string[]) =>
    target.namespace.exec(['helm', `--kubeconfig=${target.kubeconfig}`, `--namespace=${namespace}`, ...args], {
      timeout: timeoutMs,
    });
  await helm('rollback', 'web', '1');
  await assertAnswers(target, `http://${target.namespace.address}/`, 'web.example.com', /web-\S+ \(v1\)/);
  await helm('upgrade', 'web', chart, '--set=tag=v2');
  const spec = { set: { tag: 'v2' } };
  await client.patch(helmcharts, { namespace: 'kube-system', name: 'blog' }, { spec }, { type: 'merge' });
  await assertAnswers(target, `http://${target.namespace.address}/`, 'blog.example.com', /blog-\S+ \(v2\)/);
}

export async function assertNothingOfK3s({ client, target }: Move): Promise<void> {
  const resources = 'deployments,daemonsets,jobs,pods,helmcharts';
  const found = await target.kubectl(['get', resources, '--namespace=kube-system', '-o', 'name']);
  assert.equal(found, 'helmchart.helm.cattle.io/blog\n');
  assert.deepEqual(
    (await client.list(kinds.nodes)).items.map(({ metadata }) => metadata.name),
    [target.name],
  );
  // A failed pod is a finding of the status.
  await target.kubectl(['delete', `--namespace=${namespace}`, 'job/report-1']);
  await retry('balsactl status finds nothing wrong', async () => {
    const { code, stdout, stderr } = await target.balsactl('status');
    return assert.equal(code, 0, stdout + stderr) ?? true;
  });
}
