// What the user does with HelmCharts. The chart `db1` is in the namespace `addons-db1`, and its release in `default`.

import { type HelmChart, helmchartconfigs, helmcharts } from '../../../../../daemon/apimachinery/balsa/helm-chart.ts';
import { findCondition } from '../../../../../daemon/apimachinery/conditions.ts';
import type { Resource } from '../../../../../daemon/apimachinery/resource.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import { objectKey } from '../../../../../daemon/controllers/object-key.ts';
import { type Action, rarely, type User } from '../user.ts';
import { chartContent, labelOf, recordOf, ScriptedRelease, type Values } from './scripted-helm.ts';

export const helmObject = ({ kind }: Resource, name: string, namespace: string, spec: object) => ({
  apiVersion: 'helm.cattle.io/v1',
  kind,
  metadata: { name, namespace },
  spec: { ...(kind === 'HelmChart' && { chartContent }), ...spec },
});

/** One `kubectl apply` of a namespace, a HelmChart and its HelmChartConfig, with the values in one of the two. */
async function applyChart(user: User, values: Values, holder: Resource): Promise<void> {
  const name = user.pick('db1', 'db2');
  const namespace = `addons-${name}`;
  const options = { type: 'apply', fieldManager: 'kubectl', force: true } as const;
  const space = { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } };
  await user.insist((client) => client.patch(r.namespaces, { name: namespace }, space, options));
  for (const resource of [helmcharts, helmchartconfigs]) {
    const spec = {
      ...(resource === helmcharts && { targetNamespace: 'default' }),
      valuesContent: resource === holder ? JSON.stringify(values) : '',
    };
    const object = helmObject(resource, name, namespace, spec);
    await user.insist((client) => client.patch(resource, { name, namespace }, object, options));
  }
}

const apply =
  (persistence: boolean, ...holders: Resource[]): Action =>
  (user) =>
    applyChart(user, { persistence, build: user.pick(1, 1, 2) }, user.pick(...holders));

const deleteNamespace: Action = (user) => user.client.delete(r.namespaces, { name: `addons-db${user.pick(1, 2)}` });

/** Runs the command with which a HelmChart's message ends. */
async function followMessage(user: User): Promise<void> {
  const chart = user.any<HelmChart>(helmcharts);
  const [, key, value] = / (\S+)=(\S+)$/.exec(findCondition(chart?.status?.conditions, 'Ready')?.message ?? '') ?? [];
  const patch = { metadata: { annotations: { [key!]: value } } };
  if (key) await user.client.patch(helmcharts, objectKey(chart!), patch, { type: 'merge' });
}

/** The user's own helm, on a release that nothing else is changing. */
const ownHelm =
  (use: (release: ScriptedRelease, user: User) => Promise<void>): Action =>
  async (user) => {
    const release = new ScriptedRelease(user.state, user.pick('db1', 'db2'), 'default', (send) => user.insist(send));
    const isBusy = user.state
      .list(r.secrets, 'kube-system')
      .some(({ metadata }) => /^balsa-helm-/.test(metadata.name!));
    if (!isBusy && /deployed|failed/.test(labelOf(release.history[0], 'status') ?? '')) await use(release, user);
  };

function rollBack(release: ScriptedRelease, user: User): Promise<void> {
  const old = user.pick(...release.history);
  return release.deploy(recordOf(old).config, old.metadata.labels!);
}

export const helmWorkloads: Readonly<Record<string, readonly Action[]>> = {
  // In these two, the user never means a claim to go.
  'helm-values': [apply(true, helmcharts, helmchartconfigs)],
  'helm-namespaces': [apply(true, helmchartconfigs), deleteNamespace],
  helm: [
    apply(true, helmcharts, helmchartconfigs),
    rarely(apply(false, helmcharts, helmchartconfigs)),
    followMessage,
    rarely(ownHelm(rollBack)),
    rarely(ownHelm((release) => release.uninstall())),
    rarely((user) => user.delete(helmcharts)),
    rarely(deleteNamespace),
  ],
};
