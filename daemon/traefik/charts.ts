// The HelmCharts of k3s's manifests/traefik.yaml.
import bundled from '../../deploy/bundled.json' with { type: 'json' };
import { type HelmChart, type HelmChartSpec, staticChartPrefix } from '../apimachinery/balsa/helm-chart.ts';
import { traefikCrdKey, traefikKey } from '../apimachinery/balsa/traefik.ts';

const { traefik, 'traefik-chart': chart } = bundled.programs;

export const chartVersion: string = chart.version;
/** Traefik's own image. Rancher's mirror of it, which k3s uses, gets security releases later. */
export const traefikImage = { repository: traefik.package, tag: traefik.version };

const createdAnnotation = 'balsa.io/created-by';
const creator = 'ingress-controller';

const valuesContent = `deployment:
  podAnnotations:
    prometheus.io/port: "8082"
    prometheus.io/scrape: "true"
providers:
  kubernetesIngress:
    publishedService:
      enabled: true
priorityClassName: system-cluster-critical
image:
  repository: ${traefikImage.repository}
  tag: "${traefikImage.tag}"
tolerations:
  - { key: CriticalAddonsOnly, operator: Exists }
  - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
  - { key: node-role.kubernetes.io/master, operator: Exists, effect: NoSchedule }
service:
  ipFamilyPolicy: PreferDualStack
`;

const chartOf = (key: { namespace: string; name: string }, spec: HelmChartSpec): HelmChart => ({
  apiVersion: 'helm.cattle.io/v1',
  kind: 'HelmChart',
  metadata: { ...key, annotations: { [createdAnnotation]: creator } },
  spec: { chart: `${staticChartPrefix}charts/${key.name}-${chartVersion}.tgz`, ...spec },
});

/** The chart adopts Traefik's CRDs that were applied with kubectl. */
export const crdChart = (): HelmChart => chartOf(traefikCrdKey, { takeOwnership: true, forceConflicts: true });
export const traefikChart = (): HelmChart => chartOf(traefikKey, { valuesContent });

/** Whether Balsa has created the HelmChart, and nobody has changed its spec. Deletion counts as a change in `generation`. */
export const isBalsasChart = ({ metadata }: HelmChart): boolean =>
  metadata.annotations?.[createdAnnotation] === creator && metadata.generation === (metadata.deletionTimestamp ? 2 : 1);
