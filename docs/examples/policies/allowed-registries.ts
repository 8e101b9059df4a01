import { cronjobs, daemonsets, definePlugin, deployments, jobs, type ObjectOf, pods, statefulsets } from 'balsa/sdk';

const registries = ['registry.example.com/', 'ghcr.io/example/'];
const resources = [pods, deployments, statefulsets, daemonsets, jobs, cronjobs];

function imagesOf({ spec }: ObjectOf<(typeof resources)[number]>): string[] {
  const workload = spec && 'jobTemplate' in spec ? spec.jobTemplate.spec : spec;
  const pod = workload && 'template' in workload ? workload.template.spec : workload;
  const containers = [pod?.initContainers, pod?.containers, pod?.ephemeralContainers].flat();
  return containers.flatMap((container) => container?.image ?? []);
}

// Refuses images of other registries. Workloads are checked too, so that `kubectl apply` fails and not their pods.
export default definePlugin({
  admission: {
    resources,
    subresources: ['ephemeralcontainers'],
    namespaceSelector: {
      matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: ['kube-system'] }],
    },
    validate(object, { old }) {
      // An object from before the rule can still be updated.
      const known = new Set(old && imagesOf(old));
      const isAllowed = (image: string) => known.has(image) || registries.some((each) => image.startsWith(each));
      const foreign = imagesOf(object).find((image) => !isAllowed(image));
      return foreign && `${foreign} is not from ${registries.join(' or ')}`;
    },
  },
});
