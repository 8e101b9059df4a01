import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Namespace } from '../../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { type Cause, isFault, rated } from '../explanation.ts';
import { customResource, type Facts } from '../facts.ts';
import { messagePatterns } from '../message-patterns.ts';
import { allOf, type Check, firstOf } from '../walk.ts';
import { since } from '../words.ts';
import { checkFinalizers } from './finalizers.ts';
import { isRecent } from './warning-events.ts';

export const contents: readonly Resource[] = [
  ...[resources.pods, resources.deployments, resources.replicasets, resources.statefulsets, resources.daemonsets],
  ...[resources.jobs, resources.cronjobs, resources.services, resources.ingresses, resources.persistentvolumeclaims],
];

/** Autoscalers, custom resources, and whatever else a recent warning is about. */
function otherContents(namespace: string, facts: Facts): KubernetesObject[] {
  const optional = true;
  const custom = (facts.list(resources.customresourcedefinitions, { optional }) ?? [])
    .filter(({ spec }) => spec.scope === 'Namespaced' && spec.versions.some(({ served }) => served))
    .map(({ spec: { group, names, versions } }) =>
      customResource(`${group}/${versions.find(({ served }) => served)!.name}`, names.kind, names.plural),
    );
  const listed: Resource[] = [resources.horizontalpodautoscalers, resources.replicationcontrollers, ...custom];
  const warned = facts
    .warningsIn(namespace)
    .filter((event) => isRecent(event, facts) && event.involvedObject.namespace === namespace)
    .map(({ involvedObject }) => involvedObject)
    .filter(({ kind }) => ![...contents, ...listed].some((resource) => resource.kind === kind))
    .flatMap(
      ({ kind = '', name }) =>
        facts
          .listByName(kind.toLowerCase(), namespace, { optional })
          ?.find(({ metadata }) => metadata?.name === name) ?? [],
    );
  return [...listed.flatMap((resource) => facts.list(resource, { namespace, optional }) ?? []), ...warned];
}

/** A survey reports the contents by themselves. */
const brokenContents: Check<Namespace> = ({ metadata }, { facts, follow }) => {
  if (!facts.thorough) return undefined;
  const objects = contents.flatMap((resource) => facts.list(resource, { namespace: metadata.name }) ?? []);
  const uids = new Set(objects.map((object) => object.metadata?.uid));
  return [...objects, ...otherContents(metadata.name ?? '', facts)]
    .filter((object) => !uids.has(controllerOf(object)?.uid ?? ''))
    .flatMap(follow)
    .filter(({ level }) => level !== 'note');
};

const trueConditions = ({ status }: Namespace) => status?.conditions?.filter((one) => one.status === 'True') ?? [];

const remainingContent: Check<Namespace> = (namespace, { facts, follow }) => {
  const message = trueConditions(namespace).find(({ type }) => type === 'NamespaceContentRemaining')?.message ?? '';
  return [...message.matchAll(messagePatterns.remainingResources)]
    .flatMap(([, resource = '']) => facts.listByName(resource, namespace.metadata.name ?? '') ?? [])
    .filter(({ metadata }) => metadata?.deletionTimestamp)
    .flatMap(follow);
};

const deletionFailures: Check<Namespace> = (namespace) =>
  trueConditions(namespace)
    .filter(({ type }) => type.endsWith('Failure'))
    .map(({ type, message = '' }) => ({
      ...rated('Terminating/stuck'),
      summary: `its content cannot be deleted (${type})`,
      evidence: [message],
      next: 'delete one of the remaining objects yourself to see what refuses; most often it is a webhook whose server is gone',
      ...(type.includes('Discovery') && {
        next: 'repair or delete the APIService that is not available',
        command: 'balsactl get apiservices',
      }),
    }));

/** For a caller who may not see the content, the namespace's own report names the finalizers. */
const reported: Check<Namespace> = (namespace, { facts }): Cause => {
  const conditions = trueConditions(namespace);
  const evidence = conditions.map(({ message = '' }) => message);
  const blocked = rated('Finalizer', since(namespace.metadata.deletionTimestamp, facts));
  if (isFault(blocked) && conditions.some(({ type }) => type === 'NamespaceFinalizersRemaining'))
    return {
      ...blocked,
      summary: 'finalizers of its content block its deletion',
      evidence,
      next: 'start the controllers of these finalizers, or ask again as a user who may list that content',
    };
  const finalizers = namespace.spec?.finalizers ?? [];
  if (isFault(blocked) && finalizers.length > 0 && !finalizers.includes('kubernetes'))
    return {
      ...blocked,
      summary: `the finalizer ${finalizers.join(', ')} in its spec blocks its deletion`,
      next: "check the finalizer's controller; it is removed through the namespace's finalize subresource",
    };
  return { ...rated('Terminating'), summary: 'its content is being deleted', evidence };
};

const checkTerminating = firstOf(allOf<Namespace>(deletionFailures, remainingContent, checkFinalizers), reported);

export const checkNamespace: Check<Namespace> = (namespace, walk) =>
  (namespace.metadata.deletionTimestamp ? checkTerminating : brokenContents)(namespace, walk);
