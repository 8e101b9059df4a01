import {
  deleteClaimsAnnotation,
  type HelmChart,
  helmchartconfigs,
  helmcharts,
} from '../../../../../daemon/apimachinery/balsa/helm-chart.ts';
import { findCondition } from '../../../../../daemon/apimachinery/conditions.ts';
import type { PersistentVolumeClaim } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import { secrets } from '../../../../../daemon/apimachinery/types/resources.ts';
import { historyOf, labelOf, recordOf } from '../add-ons/scripted-helm.ts';
import { beginsDeletion, type ClusterState } from '../cluster-state.ts';
import { type Invariant, invariant } from './invariant.ts';

/** Whether the user has named this claim in its HelmChart, or has deleted the HelmChart that is there now. */
export function hasHelmOrder({ metadata }: PersistentVolumeClaim, state: ClusterState): boolean {
  const release = metadata.annotations?.['meta.helm.sh/release-name'];
  const present = state.list(helmcharts).find((chart) => chart.metadata.name === release);
  return state.writes<HelmChart>(helmcharts, Infinity).some((write) => {
    const { name, uid, annotations } = write.object.metadata;
    if (write.writer !== 'user' || name !== release) return false;
    const isNamed = annotations?.[deleteClaimsAnnotation]?.includes(metadata.uid!);
    return isNamed || (beginsDeletion(write) && uid === present?.metadata.uid);
  });
}

/** Whether the HelmChart's condition is untrue of its release, or neither Ready nor waiting for the user. */
export function misreportsRelease(chart: HelmChart, state: ClusterState): boolean {
  const { name, namespace } = chart.metadata;
  const { reason = '' } = findCondition(chart.status?.conditions, 'Ready') ?? {};
  const history = historyOf(state, name, chart.spec?.targetNamespace ?? namespace);
  const [lastWrite] = state
    .writes(secrets, Infinity)
    .filter(({ object }) => labelOf(object, 'name') === name && labelOf(object, 'status') !== 'superseded')
    .slice(-1);
  if (reason.startsWith('Release')) return lastWrite?.writer !== 'user';
  const specs = [chart.spec, state.get(helmchartconfigs, name, namespace)?.spec];
  const wanted = Object.assign({}, ...specs.map((spec) => spec?.values ?? JSON.parse(spec?.valuesContent || '{}')));
  if (reason === 'UpgradeBlocked') return wanted.persistence === true;
  if (reason !== 'Deployed' || labelOf(history[0], 'status') !== 'deployed') return true;
  const { build, persistence } = recordOf(history[0]!).config;
  return build !== wanted.build || persistence !== wanted.persistence;
}

export const helmInvariants: readonly Invariant[] = [
  // The values of the workload `manifests` are in two files, of which one may stay broken.
  invariant(
    'a release gets no half-made values',
    secrets,
    ({ writer, before, object }) =>
      writer === 'helm' && !before && object.metadata.namespace === 'default' && !recordOf(object).config.build,
  ),
];
