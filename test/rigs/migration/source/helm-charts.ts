import { join } from 'node:path';
import { type HelmChart, helmchartconfigs, helmcharts } from '../../../../daemon/apimachinery/balsa/helm-chart.ts';
import type { Server } from './controllers.ts';
import { writeWithDirectory } from './credentials.ts';
import { staticDir } from './layout.ts';
import { applyObjects, inObjectSet } from './object-set.ts';

/** What k3s-io/helm-controller creates for a HelmChart. The Job's pod only succeeds. */
function objectsOf({ apiVersion, kind, metadata, spec }: HelmChart, values: Record<string, string>): object[] {
  const { name, namespace, uid } = metadata;
  const ownerReferences = [{ apiVersion, kind, name, uid, controller: true, blockOwnerDeletion: false }];
  const owned = (prefix: string) => ({ name: `${prefix}-${name}`, namespace, ownerReferences });
  const labels = { 'helmcharts.helm.cattle.io/chart': name };
  const pod = {
    restartPolicy: 'OnFailure',
    serviceAccountName: `helm-${name}`,
    containers: [{ name: 'helm', image: 'balsa.local/demo:v1', command: ['true'], args: ['install'] }],
  };
  return [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata: owned('helm'), automountServiceAccountToken: true },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'ClusterRoleBinding',
      metadata: { name: `helm-${namespace}-${name}` },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'ServiceAccount', name: `helm-${name}`, namespace }],
    },
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: owned('chart-values'),
      type: 'helmcharts.helm.cattle.io/values',
      stringData: values,
    },
    {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: owned('chart-content'),
      data: spec.chartContent ? { [`${name}.tgz.base64`]: spec.chartContent } : {},
    },
    {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata: { ...owned('helm-install'), labels },
      spec: { backoffLimit: 1000, template: { metadata: { labels }, spec: pod } },
    },
  ];
}

async function install(server: Server, { metadata, spec }: HelmChart, values: string[]): Promise<void> {
  const file = (suffix: string, content: string | Buffer): string => {
    const path = join(server.directory, 'helm', `${metadata.name}${suffix}`);
    writeWithDirectory(path, content);
    return path;
  };
  await server.helm([
    ...['upgrade', '--install', '--server-side=false', metadata.name],
    spec.chartContent
      ? file('.tgz', Buffer.from(spec.chartContent, 'base64'))
      : spec.chart.replace('https://%{KUBERNETES_API}%/static', staticDir),
    `--namespace=${spec.targetNamespace ?? metadata.namespace}`,
    ...(spec.createNamespace ? ['--create-namespace'] : []),
    ...(spec.repo ? [`--repo=${spec.repo}`] : []),
    ...(spec.version ? [`--version=${spec.version}`] : []),
    ...values.map((content, index) => `--values=${file(`-${index}.yaml`, content)}`),
    ...Object.entries(spec.set ?? {}).map(
      ([key, value]) =>
        `--set${/^(true|false|null)$/.test(`${value}`) || typeof value === 'number' ? '' : '-string'}=${key}=${value}`,
    ),
  ]);
}

/** Installs each HelmChart with the real helm, again when its values have changed, and leaves what k3s's controller leaves. */
export async function reconcileHelmCharts(server: Server): Promise<void> {
  const { client } = server;
  const fieldManager = `helm-controller@${server.name}`;
  const failures: string[] = [];
  const configs = (await client.list(helmchartconfigs)).items;
  // A chart's CRDs come in a chart whose name is longer.
  for (const chart of (await client.list(helmcharts)).items.toReversed()) {
    const { name, namespace, uid } = chart.metadata;
    const config = configs.find(({ metadata }) => metadata.name === name && metadata.namespace === namespace);
    const wanted = JSON.stringify([chart.spec, config?.spec]);
    // It was installed before this process started.
    if (chart.status && !server.applied.has(uid)) server.applied.set(uid, wanted);
    if (server.applied.get(uid) === wanted) continue;
    const values = {
      ...(chart.spec.valuesContent && { HelmChartValuesContent: chart.spec.valuesContent }),
      ...(config?.spec?.valuesContent && { HelmChartConfigValuesContent: config.spec.valuesContent }),
    };
    try {
      await install(server, chart, Object.values(values));
    } catch (error) {
      failures.push(error.message);
      continue;
    }
    await applyObjects(
      client,
      fieldManager,
      inObjectSet(chart, objectsOf(chart, values), 'helm-controller-chart-registration'),
    );
    const metadata = {
      annotations: { 'helmcharts.cattle.io/managed-by': 'helm-controller' },
      finalizers: ['wrangler.cattle.io/on-helm-chart-remove'],
    };
    const jobName = `helm-install-${name}`;
    const conditions = [
      {
        type: 'JobCreated',
        status: 'True',
        reason: 'Job created',
        message: `Applying HelmChart using Job ${namespace}/${jobName}`,
      },
      { type: 'Failed', status: 'False' },
    ];
    const options = { type: 'merge', fieldManager } as const;
    await client.patch(helmcharts, { name, namespace }, { metadata }, options);
    await client.patch(
      helmcharts,
      { name, namespace },
      { status: { jobName, conditions } },
      { ...options, subresource: 'status' },
    );
    server.applied.set(uid, wanted);
  }
  if (failures.length > 0) throw new Error(failures.join('\n'));
}
