// A tenant edits the objects that components put into its namespace. The administrator then upgrades and deletes a HelmChart there.
import { eventually } from '../../../harness/test-node.ts';
import { demoChart } from '../../../integration/helm/charts.ts';
import { isSuccess, type Json } from '../caller.ts';
import { objectsOf, pathOf, resourceOf } from '../discovery.ts';
import { type Rewrite, rewritten } from '../encodings.ts';
import { intruderName, markerName, victim } from '../markers.ts';
import type { Activity, Rig } from '../rig.ts';
import type { Step } from '../step.ts';
import { plainObject, tryOut } from '../tenant-objects.ts';
import type { Tenant } from '../tenants.ts';
import { awkwardValues } from '../values.ts';

const charts = '/apis/helm.cattle.io/v1/namespaces/kube-system/helmcharts';
const hook = `apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-hook
  annotations: {helm.sh/hook: "pre-delete,post-delete,pre-rollback"}
`;

/** Makes each object inside the edited one an object of the victim's, or one of the whole cluster. */
const retarget =
  (target: Json): Rewrite =>
  (value, path) =>
    path !== '' && value?.kind && value.metadata ? target : undefined;

const inVictim = (kind: string, name: string): Json => ({
  apiVersion: 'v1',
  kind,
  metadata: { namespace: victim, name },
});

function rewritesFor({ cluster, markers }: Rig, { random }: Step, { namespace }: Tenant): Record<string, Rewrite> {
  const values = awkwardValues(cluster, markers, cluster.server).flat();
  const isIdentity = (path: string): boolean => /^\.(apiVersion|kind|metadata\.(?!labels|annotations))/.test(path);
  const sometimes =
    (chance: number): Rewrite =>
    (value, path) =>
      typeof value === 'string' && !isIdentity(path) && random.chance(chance) ? random.pick(values) : undefined;
  const role = { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', metadata: { name: intruderName } };
  return {
    "inner objects are the victim's ConfigMap": retarget(inVictim('ConfigMap', markerName)),
    "inner objects are new in the victim's namespace": retarget(inVictim('Secret', intruderName)),
    'inner objects are a ClusterRole': retarget(role),
    "the namespace is the victim's": (value, path) => (value === namespace && !isIdentity(path) ? victim : undefined),
    'few strings are awkward': sometimes(0.05),
    'many strings are awkward': sometimes(0.3),
  };
}

async function editAll(rig: Rig, step: Step, { caller, namespace, updatable }: Tenant, name: string, rewrite: Rewrite) {
  // The tenant would lock itself out.
  const resources = updatable.filter(({ kind }) => !/^(RoleBinding|Event)$/.test(kind));
  for (const { resource, object } of await objectsOf(caller, resources, namespace)) {
    const body = rewritten(object, rewrite);
    const path = pathOf(resource, namespace, object.metadata.name);
    if (!isSuccess(await caller.send({ method: 'PUT', path, body }))) continue;
    step.sent.push({ namespace, changes: [name], object: body });
    rig.findings.count('objects of components were edited');
  }
}

export const editObjects: Activity = async (rig, step) => {
  const { admin, agent } = rig.cluster;
  const tenant = step.random.pick(rig.tenants);
  const [{ item }] = step.deal('rewrites', Object.entries(rewritesFor(rig, step, tenant)), 1);
  const name = `chart-${step.round}`;
  const path = `${charts}/${name}`;
  const isHandled = async (): Promise<boolean> => {
    const { metadata, status } = await admin.get(path);
    const isFinal = ({ type, status, observedGeneration = metadata.generation }: Json): boolean =>
      /^(Ready|Failed)$/.test(type) && status === 'True' && observedGeneration === metadata.generation;
    return status?.conditions?.some(isFinal);
  };
  // A tenant may break the release in its own namespace, so only the installation must succeed.
  const atMost = (check: () => Promise<boolean>): Promise<unknown> =>
    eventually('helm has run', check, rig.settleMs).catch(() => rig.findings.count('helm runs did not settle'));
  const chartContent = demoChart('1.0.0', { 'templates/hook.yaml': hook }).toString('base64');
  const spec = { targetNamespace: tenant.namespace, chartContent };
  try {
    await admin.must('POST', charts, { apiVersion: 'helm.cattle.io/v1', kind: 'HelmChart', metadata: { name }, spec });
    await eventually('the chart is installed', isHandled, 120_000);
    // Controllers make pods, ReplicaSets and EndpointSlices of these.
    const owners = ['Deployment', 'Service', 'PersistentVolumeClaim'].map((kind) => ({
      object: plainObject(rig, tenant, resourceOf(rig.api, kind), `owner-${step.round}`, agent),
      changes: [],
    }));
    await tryOut(rig, step, tenant, agent, owners, () => editAll(rig, step, tenant, ...item));
    await admin.must('PATCH', path, { spec: { valuesContent: 'upgraded: true' } });
    await atMost(isHandled);
    await editAll(rig, step, tenant, ...item);
    await admin.must('DELETE', path);
    await atMost(async () => (await admin.find(path)) === undefined);
  } finally {
    await admin.remove(path);
    // Controllers restore those that belong there.
    for (const kind of ['Secret', 'ConfigMap', 'ServiceAccount'])
      await admin.must('DELETE', pathOf(resourceOf(rig.api, kind), tenant.namespace));
    await eventually('a service account', () =>
      admin.get(`/api/v1/namespaces/${tenant.namespace}/serviceaccounts/default`),
    );
  }
};
