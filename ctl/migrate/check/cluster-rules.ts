import { helmGroup } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { DecodeError, decodeObject } from '../../../daemon/apimachinery/codec/decode.ts';
import { schemaNameOfKind } from '../../../daemon/apimachinery/codec/schema.ts';
import { gatewayGroup } from '../../../daemon/apimachinery/gateway-api.ts';
import { classNameOf } from '../../../daemon/apimachinery/ingress-class.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import * as builtIn from '../../../daemon/apimachinery/types/resources.ts';
import { resourceName } from '../../../daemon/client/resource-path.ts';
import { customRules } from '../../../daemon/dns/custom-rules.ts';
import { annotationsOf, readAsTraefik } from '../../../daemon/ingress/annotations.ts';
import { kubernetesVersion } from '../../../daemon/lib/version.ts';
import { isServer } from '../export/settings.ts';
import { objectsOf, type ResourceType } from '../export-file.ts';
import { ownPartsOf } from '../own-parts.ts';
import { agentsInCertificate } from './certificate-names.ts';
import { describeObject, type Rule, type Survey } from './finding.ts';

const { configmaps, customresourcedefinitions, deployments, ingressclasses, ingresses, nodes } = builtIn;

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

/** A status is left out, because Balsa's controllers write their own. */
function droppedFields({ group, version, kind }: ResourceType, object: KubernetesObject): string[] {
  const schema = schemaNameOfKind(group, version, kind);
  if (schema === undefined) return [];
  try {
    const withoutStatus = Object.fromEntries(Object.entries(object).filter(([field]) => field !== 'status'));
    const { unknownFields } = decodeObject(schema, withoutStatus, true);
    return unknownFields.map((path) => `${describeObject(object)}: ${path}`);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return [`${describeObject(object)}: ${error.message}`];
  }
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
    id: 'newer-field',
    severity: 'attention',
    what: `Balsa has the API of Kubernetes ${kubernetesVersion}, and drops these fields of a later version`,
    wayOut: 'check that the workloads do without them',
    find: ({ moving }) =>
      moving.resources.flatMap(({ type, objects }) => objects.flatMap((one) => droppedFields(type, one))),
  },
  {
    id: 'closed-ingress',
    severity: 'fails',
    what: 'The built-in proxy answers 403 for these, because it does not support an annotation that restricts access',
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
    id: 'agent-in-tls-san',
    severity: 'attention',
    what: "The servers' tls-san has these names and addresses of agents, and Balsa admits no such agent",
    wayOut:
      "the plan leaves them out of the units' flags. If a config.yaml has them, remove them there before you install",
    find: ({ exported }) => agentsInCertificate(objectsOf(exported, nodes)),
  },
  {
    id: 'two-servers',
    severity: 'attention',
    what: "Balsa's servers need a majority, so with these two the API stops when either does",
    wayOut: 'add a third server',
    find: ({ exported }) => {
      const servers = objectsOf(exported, nodes).filter(isServer);
      return servers.length === 2 ? servers.map(describeObject) : [];
    },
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
