// The limits and side effects of undoing one object.
import { type HelmChartConfig, helmGroup } from '../../daemon/apimachinery/balsa/helm-chart.ts';
import { isConditionTrue, isPodTerminal } from '../../daemon/apimachinery/conditions.ts';
import { equalJson } from '../../daemon/apimachinery/json-value.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import type { Job } from '../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { own } from '../../daemon/lib/own-keys.ts';
import { gitOpsWarning } from '../objects/gitops.ts';
import { type ApiObject, crdKind, groupKind } from './api.ts';
import { isTokenSecret, valueAt } from './cluster-fields.ts';
import { ownerName } from './owners.ts';

type Caveat = string | false | undefined;

export function hasFinished(object: ApiObject): boolean {
  if (groupKind(object) === 'Pod') return isPodTerminal(object as Pod);
  return (
    groupKind(object) === 'Job.batch' &&
    ['Complete', 'Failed'].some((type) => isConditionTrue((object as Job).status?.conditions, type))
  );
}

export const deletesClaims = (set: ApiObject, when: string): boolean =>
  valueAt(set, 'spec', 'persistentVolumeClaimRetentionPolicy', when) === 'Delete';
const deletesData = (volume: ApiObject): boolean =>
  valueAt(volume, 'spec', 'persistentVolumeReclaimPolicy') === 'Delete';

const onCreate: Readonly<Record<string, (old: ApiObject) => Caveat>> = {
  'Job.batch': (old) => !valueAt(old, 'spec', 'suspend') && 'runs again from the start',
  PersistentVolume: () => 'only the object comes back, not data that was deleted with it',
  Pod: () => 'starts again, without its logs and the files in its containers and emptyDir volumes',
  Secret: (old) => isTokenSecret(old) && 'gets a new token',
  Service: (old) => valueAt(old, 'spec', 'type') === 'LoadBalancer' && 'may get another external address',
  ServiceAccount: ({ metadata }) => metadata.name !== 'default' && 'its earlier tokens stay invalid',
};

function keeps(old: ApiObject, present: ApiObject, ...path: string[]): Caveat {
  const [was, is] = [old, present].map((object) => valueAt(object, ...path));
  return was !== undefined && was !== is && `${path.join('.')} stays ${is ?? 'unset'}, and was ${was}`;
}

const onUpdate: Readonly<Record<string, (old: ApiObject, wanted: ApiObject, present: ApiObject) => Caveat>> = {
  [crdKind]: (old, _wanted, present) =>
    !equalJson(valueAt(old, 'spec', 'versions'), valueAt(present, 'spec', 'versions')) &&
    'its objects lose the fields that the earlier schema does not have',
  PersistentVolume: (old, wanted, present) =>
    deletesData(old) && !deletesData(present)
      ? 'its data will be deleted with its claim'
      : keeps(old, wanted, 'spec', 'claimRef', 'name'),
  PersistentVolumeClaim: (old, wanted) => {
    const kept = keeps(old, wanted, 'spec', 'volumeName');
    const undo = `balsactl undo pvc/${old.metadata.name} -n ${old.metadata.namespace} --to ${old.metadata.resourceVersion}`;
    return (
      kept &&
      `${kept}. For its files from the trash: ${undo}. If that volume was retained, first stop the pods and delete the claim`
    );
  },
  Pod: (old, wanted) => keeps(old, wanted, 'spec', 'nodeName'),
  Service: (old, wanted) => keeps(old, wanted, 'spec', 'clusterIP'),
  'StatefulSet.apps': (old, _wanted, present) =>
    deletesClaims(old, 'whenScaled') &&
    valueAt(old, 'spec', 'replicas') !== valueAt(present, 'spec', 'replicas') &&
    'with whenScaled: Delete, removed replicas lose their data, and added ones start without any',
};

export function caveatsOf(old: ApiObject, wanted: ApiObject, present: ApiObject | undefined): string[] {
  const kind = groupKind(old);
  const caveat = present === undefined ? own(onCreate, kind)?.(old) : own(onUpdate, kind)?.(old, wanted, present);
  return [caveat, unguardedValues(wanted, present)].filter((one): one is string => Boolean(one));
}

/** Admission labels a user's write to a Secret as untrusted only while a HelmChart or HelmChartConfig names that Secret. */
function unguardedValues(wanted: ApiObject, present: ApiObject | undefined): Caveat {
  if (!groupKind(wanted).endsWith(`.${helmGroup}`) || wanted.metadata.namespace === 'kube-system') return undefined;

  const secretsOf = (object: ApiObject | undefined) =>
    (object as HelmChartConfig | undefined)?.spec?.valuesSecrets?.map(({ name }) => name) ?? [];
  const added = secretsOf(wanted).filter((name) => !secretsOf(present).includes(name));
  return (
    added.length > 0 &&
    `helm will use the values in these Secrets with all rights, and the namespace's users may have changed them since. Review them first: ${added.join(', ')}`
  );
}

/** Returns warnings about restoring an object without its related objects. */
export function caveatsAlone(wanted: ApiObject, present: ApiObject | undefined): string[] {
  const kind = groupKind(wanted);
  const release = wanted.metadata.annotations?.['meta.helm.sh/release-name'];
  const controller = controllerOf(wanted);
  const caveats: Caveat[] = [
    release && `the Helm release ${release} is not rolled back, and its next upgrade sets the chart's values again`,
    gitOpsWarning(present ?? wanted),
    controller && `${ownerName(controller)} controls it, and may change it again`,
    !present &&
      kind === 'StatefulSet.apps' &&
      deletesClaims(wanted, 'whenDeleted') &&
      'its claims were deleted with it: undo them first, or its pods begin on empty volumes',
    !present &&
      kind === 'HelmChart.helm.cattle.io' &&
      `the chart is installed again with empty volumes. For their files, first run balsactl undo release/${wanted.metadata.name} in the release's namespace`,
  ];
  return caveats.filter((caveat): caveat is string => Boolean(caveat));
}

/** Returns why `old` must not be restored, if so. */
export function refusalOf(old: ApiObject, present: ApiObject | undefined): string | undefined {
  const kind = groupKind(old);
  const controller = controllerOf(old);
  if (present === undefined) {
    if (kind === 'Node') return 'a node registers itself. Once it is back, undo restores its labels and taints';
    return kind === 'Pod' && controller
      ? `${ownerName(controller)} creates its own pods: undo the workload instead`
      : undefined;
  }
  const isReleased =
    kind === 'PersistentVolume' && ['Released', 'Failed'].includes(valueAt(present, 'status', 'phase') as string);
  return isReleased && deletesData(old) && !deletesData(present)
    ? 'its claim is gone, so the reclaim policy Delete would delete its data. Undo the claim first'
    : undefined;
}
