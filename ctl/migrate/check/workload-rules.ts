import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { Container, PodSpec } from '../../../daemon/apimachinery/types/core-v1.ts';
import { jobs, nodes, pods, secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { objectsOf } from '../export-file.ts';
import { addonOf, replacedParts } from '../replaced-parts.ts';
import { describeObject, type Rule } from './finding.ts';
import { isFinished, isUsersStaticPod } from './survey.ts';

const containersOf = (spec: PodSpec): Container[] => [...(spec.initContainers ?? []), ...spec.containers];
const isLocalImage = ({ image = '', imagePullPolicy }: Container): boolean =>
  imagePullPolicy === 'Never' || image.startsWith('localhost/');
const k3sOwnAddons = ['traefik', 'runtimes', 'gateway-api-crd', ...replacedParts.flatMap(({ addons = [] }) => addons)];

export const workloadRules: readonly Rule[] = [
  {
    id: 'node-platform',
    severity: 'fails',
    what: 'Balsa runs only on Linux, on amd64 and arm64',
    wayOut: 'install a 64-bit Linux on these nodes, or leave them out',
    find: ({ exported }) =>
      objectsOf(exported, nodes).flatMap((node) => {
        const { operatingSystem, architecture } = node.status?.nodeInfo ?? {};
        const platform = `${operatingSystem || 'linux'}/${architecture || 'amd64'}`;
        return /^linux\/(amd|arm)64$/.test(platform) ? [] : [`${describeObject(node)}: ${platform}`];
      }),
  },
  {
    id: 'static-pod',
    severity: 'attention',
    what: "These static pods come from files on their nodes. They move only where balsactl install finds k3s's files",
    wayOut: 'on another machine, or from another distribution, copy the files and give --pod-manifest-path',
    find: ({ exported }) => objectsOf(exported, pods).filter(isUsersStaticPod).map(describeObject),
  },
  {
    id: 'local-image',
    severity: 'attention',
    what: "These images cannot be pulled. They are copied from k3s's containerd, and from no other runtime",
    wayOut:
      'from another runtime, save each with "ctr -n k8s.io images export <file> <image>", and load it with "balsactl image import <file>"',
    find: ({ workloads }) =>
      workloads.flatMap(({ object, spec }) =>
        containersOf(spec)
          .filter(isLocalImage)
          .map(({ image }) => `${describeObject(object)}: ${image}`),
      ),
  },
  {
    id: 'runtime-class',
    severity: 'attention',
    what: 'These need another container runtime handler',
    wayOut: "configure it in Balsa's containerd on their nodes: see docs/guide/devices.md",
    find: ({ workloads }) =>
      workloads
        .filter(({ spec }) => spec.runtimeClassName !== undefined)
        .map(({ object, spec }) => `${describeObject(object)}: ${spec.runtimeClassName}`),
  },
  {
    id: 'gpu-operator',
    severity: 'attention',
    what: "These configure k3s's containerd, whose files Balsa does not read",
    wayOut: "give NVIDIA's GPU Operator the values of docs/guide/devices.md",
    find: ({ workloads }) =>
      workloads
        .filter(({ spec }) => spec.volumes?.some(({ hostPath }) => hostPath?.path.includes('/agent/etc/containerd')))
        .map(({ object }) => describeObject(object)),
  },
  {
    id: 'runs-again',
    severity: 'attention',
    what: 'These have not finished, and start again from their beginning',
    wayOut: 'let them finish before the export, if that would do harm',
    find: ({ moving }) =>
      [
        ...objectsOf(moving, jobs).filter(({ status }) => (status?.active ?? 0) > 0),
        ...objectsOf(moving, pods).filter(
          (pod) => !isFinished(pod) && pod.spec.restartPolicy !== 'Always' && controllerOf(pod)?.kind !== 'Job',
        ),
      ].map(describeObject),
  },
  {
    id: 'service-account-token',
    severity: 'attention',
    what: "These tokens are signed again, and the old cluster's kubeconfigs and certificates stop working",
    wayOut: 'give the new token and CA to each program outside the cluster that uses one',
    find: ({ moving }) =>
      objectsOf(moving, secrets)
        .filter(({ type }) => type === 'kubernetes.io/service-account-token')
        .map(describeObject),
  },
  {
    id: 'manifests-directory',
    severity: 'attention',
    what: "The objects of these files in k3s's manifests directory move, and the files do not",
    wayOut: 'to go on editing them, copy them to /var/lib/balsa/manifests/ after the import',
    find: ({ moving }) =>
      moving.resources
        .flatMap(({ objects }) => objects.filter((object) => controllerOf(object) === undefined))
        .flatMap((object) => addonOf(object) ?? [])
        .filter((name) => !k3sOwnAddons.includes(name)),
  },
];
