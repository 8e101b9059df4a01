import { helmGroup } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { gatewayGroup } from '../../../daemon/apimachinery/gateway-api.ts';
import { classNameOf } from '../../../daemon/apimachinery/ingress-class.ts';
import * as builtIn from '../../../daemon/apimachinery/types/resources.ts';
import { customRules } from '../../../daemon/dns/custom-rules.ts';
import { annotationsOf, readAsTraefik } from '../../../daemon/ingress/annotations.ts';
import { objectsOf, resourceName } from '../export-file.ts';
import { ownPartsOf } from '../own-parts.ts';
import { describeObject, type Rule, type Survey } from './finding.ts';

const { clusterrolebindings, configmaps, customresourcedefinitions, deployments, ingressclasses, ingresses, nodes } =
  builtIn;

/** Alpha and beta versions are not served. */
const servedResources = new Set(
  Object.values(builtIn)
    .filter(({ version }) => /^v\d+$/.test(version))
    .map(resourceName),
);

const usesBuiltInProxy = ({ fates }: Survey): boolean =>
  fates.needingTraefik.length === 0 && !ownPartsOf(fates).some(({ part }) => part === 'ingress');

function annotationWarnings(survey: Survey, closed: boolean): string[] {
  if (!usesBuiltInProxy(survey)) return [];
  const ofOtherControllers = objectsOf(survey.moving, ingressclasses).map(({ metadata }) => metadata.name);
  return objectsOf(survey.moving, ingresses)
    .filter((ingress) => !ofOtherControllers.includes(classNameOf(ingress)))
    .map(readAsTraefik)
    .filter((ingress) => annotationsOf(ingress).closed === closed)
    .flatMap((ingress) =>
      annotationsOf(ingress).warnings.map(({ message }) => `${describeObject(ingress)}: ${message}`),
    );
}

/** The zones of a Corefile other than the root, upstream resolvers other than the host's, and entries of `hosts`. */
const corefileEdits = (corefile: string): string[] =>
  corefile.match(
    /^[^\s#.}][^\n{]*(?=\{)|(?<=^\s*)(rewrite|template) [^\n{]*|(?<=^\s*)forward +\S+ +[^\s/][^\n{]*|(?<=^ +)[\da-f]*[.:][\da-f.:]+ +\w.*/gm,
  ) ?? [];

/** k3s keeps the lines that users add to those of the nodes. */
function addedHosts({ exported }: Survey, nodeHosts: string): string[] {
  const names = objectsOf(exported, nodes).flatMap(({ metadata, status }) => [
    metadata.name,
    ...(status?.addresses ?? []).map(({ address }) => address),
  ]);
  const isAdded = (line: string): boolean =>
    line
      .split(/\s+/)
      .slice(1)
      .some((name) => !names.includes(name));
  return nodeHosts
    .split('\n')
    .map((line) => line.replace(/#.*/, '').trim())
    .filter(isAdded);
}

export const clusterRules: readonly Rule[] = [
  {
    id: 'unserved-resource',
    severity: 'fails',
    what: 'Balsa does not serve these resources',
    wayOut: 'delete their objects, or leave them out of the import',
    find: ({ exported, moving }) => {
      const custom = new Set(objectsOf(exported, customresourcedefinitions).map(({ metadata }) => metadata.name));
      return moving.resources
        .filter(({ type }) => ![gatewayGroup, helmGroup].includes(type.group))
        .map(({ type }) => resourceName(type))
        .filter((name) => !servedResources.has(name) && !custom.has(name));
    },
  },
  {
    id: 'closed-ingress',
    severity: 'fails',
    what: 'The built-in proxy answers 403 for these, because it does not understand a guard',
    wayOut: 'remove the annotation, or run the Ingress controller that it is meant for',
    find: (survey) => annotationWarnings(survey, true),
  },
  {
    id: 'ingress-annotation',
    severity: 'attention',
    what: 'The built-in proxy ignores these annotations',
    wayOut: 'see docs/reference/ingress-annotations.md',
    find: (survey) => annotationWarnings(survey, false),
  },
  {
    id: 'coredns-custom',
    severity: 'fails',
    what: 'The built-in cluster DNS does not honour these lines of the ConfigMap coredns-custom',
    wayOut: 'rewrite them, or install CoreDNS with --disable dns',
    find: ({ exported: { settings }, moving, fates }) => {
      if (ownPartsOf(fates).some(({ part }) => part === 'dns')) return [];
      const names = { domain: settings.clusterDomain, address: settings.clusterDns ?? '' };
      return objectsOf(moving, configmaps)
        .filter((map) => describeObject(map) === 'ConfigMap kube-system/coredns-custom')
        .flatMap(({ data }) => customRules(data ?? {}, names).warnings);
    },
  },
  {
    id: 'edited-corefile',
    severity: 'fails',
    what: "These edits of CoreDNS's Corefile do not move",
    wayOut: 'put them into the ConfigMap kube-system/coredns-custom: see docs/guide/networking.md',
    find: (survey) =>
      survey.fates.objects
        .filter(
          ({ object, fate }) => fate.is === 'replaced' && describeObject(object) === 'ConfigMap kube-system/coredns',
        )
        .map(({ object }) => (object as { data?: { Corefile?: string; NodeHosts?: string } }).data)
        .flatMap((data) => [...corefileEdits(data?.Corefile ?? ''), ...addedHosts(survey, data?.NodeHosts ?? '')])
        .map((line) => line.trim())
        .filter((line) => !line.startsWith('import ')),
  },
  {
    id: 'edited-admin-binding',
    severity: 'fails',
    what: 'These were added to the ClusterRoleBinding cluster-admin, which does not move',
    wayOut: 'give them a binding of their own before the export',
    find: ({ exported, moving }) =>
      objectsOf(exported, clusterrolebindings)
        .filter((one) => one.metadata.name === 'cluster-admin' && !objectsOf(moving, clusterrolebindings).includes(one))
        .flatMap(({ subjects = [] }) => subjects.filter(({ name }) => name !== 'system:masters'))
        .map(({ kind, name, namespace }) => describeObject({ kind, metadata: { name, namespace } })),
  },
  {
    id: 'rancher',
    severity: 'attention',
    what: 'Rancher knows this cluster by its old identity',
    wayOut: 'remove the cluster from Rancher, and import the new one there',
    find: ({ moving }) =>
      objectsOf(moving, deployments)
        .map(describeObject)
        .filter((name) => name === 'Deployment cattle-system/cattle-cluster-agent'),
  },
];
