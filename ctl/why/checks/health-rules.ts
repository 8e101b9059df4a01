// The findings that come from the rules of `balsactl status`, so that both commands judge alike.
import { claimShortagesOf } from '../../../daemon/apimachinery/balsa/pod-health-conditions.ts';
import { labelSelectorMatcher } from '../../../daemon/apimachinery/label-selector.ts';
import { parseQuantity } from '../../../daemon/apimachinery/quantity.ts';
import { apiVersionOf, type KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Deployment } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { PersistentVolumeClaim, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  persistentvolumeclaims,
  pods,
  services,
  storageclasses,
} from '../../../daemon/apimachinery/types/resources.ts';
import type { Standing } from '../../../daemon/health/finding.ts';
import type { Problem } from '../../../daemon/health/problem.ts';
import type { ObjectFacts } from '../../../daemon/health/rule.ts';
import { certificateRules } from '../../../daemon/health/rules/certificates.ts';
import { standingBy } from '../../../daemon/health/rules/outage.ts';
import { spaceProblemsOf } from '../../../daemon/health/rules/volume-space.ts';
import { type Cause, isFault, type Step, type TracedCause } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { patchCommand } from '../remedies.ts';
import type { Check } from '../walk.ts';
import { commandFor } from '../words.ts';
import { selectedPods } from './selector.ts';

function growStep(claim: PersistentVolumeClaim, facts: Facts): Step {
  const storageClass = facts.get(storageclasses, undefined, claim.spec.storageClassName ?? '', { quiet: true });
  const [requested, size] = [claim.spec.resources?.requests?.['storage'], claim.status?.capacity?.['storage']];
  if (storageClass === null || (storageClass && !storageClass.allowVolumeExpansion) || size === undefined)
    return { next: 'delete files on it, or enlarge the storage behind it: its class does not let a claim grow' };
  const bytesOf = (quantity = '0'): number => parseQuantity(quantity).toNumber();
  if (bytesOf(requested) > bytesOf(size))
    return {
      next: 'see why it has not grown yet',
      command: commandFor(claim, 'balsactl describe pvc', claim.metadata.name),
    };
  const storage = `${Math.ceil((1.5 * bytesOf(size)) / 2 ** 20)}Mi`;
  return {
    next: 'delete files on it, or grow the claim, which cannot shrink again',
    command: patchCommand(claim, { spec: { resources: { requests: { storage } } } }),
  };
}

function spaceFinding(problem: Problem, claim: PersistentVolumeClaim | null | undefined, facts: Facts): Cause {
  return {
    id: 'VolumeSpace',
    level: problem.level,
    summary: problem.summary.replace(/^The/, 'the'),
    evidence: [problem.cause],
    ...(claim ? growStep(claim, facts) : { next: problem.next.advice }),
  };
}

export const checkClaimSpace: Check<PersistentVolumeClaim> = (claim, { facts }) => {
  const { namespace, name } = claim.metadata;
  const all = facts.list(pods, { namespace, quiet: true })?.flatMap(spaceProblemsOf) ?? [];
  const own = all.filter(({ object }) => object.name === name);
  const worst = own.find(({ level }) => level === 'down') ?? own[0];
  return worst && spaceFinding(worst, claim, facts);
};

export const checkPodSpace: Check<Pod> = (pod, { facts }) =>
  spaceProblemsOf(pod).map((problem) => {
    const { namespace, name } = problem.object;
    return spaceFinding(problem, facts.get(persistentvolumeclaims, namespace, name, { quiet: true }), facts);
  });

/** Differs between the pods of one controller that `checkPodSpace` judges differently. */
export const spaceLikenessOf = (pod: Pod): string =>
  claimShortagesOf(pod)
    .map(({ claim, shortage }) => `${claim} ${shortage}`)
    .join();

const objectFactsOf = (facts: Facts): ObjectFacts => ({
  now: facts.now,
  list: () => [],
  isKnown: () => false,
  get(source, namespace, name) {
    const object = facts.get(source, namespace, name, { quiet: true }) ?? undefined;
    return object && source.keep ? (source.keep(object) as typeof object) : object;
  },
});

/** `found`: the object's other findings. One that says more about a certificate stands alone. */
export function checkCertificateDates(object: KubernetesObject, found: readonly Cause[], facts: Facts): Cause[] {
  const rule = certificateRules.find(
    ({ judges }) => judges.kind === object.kind && apiVersionOf(judges) === object.apiVersion,
  );
  if (rule === undefined || found.some((one) => isFault(one) && ['TLSSecret', 'Certificate'].includes(one.id)))
    return [];
  return rule
    .prepare(objectFactsOf(facts))(object)
    .map((problem) => ({
      id: 'Certificate',
      level: problem.level,
      summary: problem.cause,
      next: problem.next.advice,
      ...(problem.id.startsWith('certificate/') && {
        command: commandFor(object, 'kubectl get certificaterequests,challenges -o wide'),
      }),
    }));
}

/** Has health judge an object by its causes, and reads the pods that it asks for. */
export const standingOf = (object: KubernetesObject, causes: readonly TracedCause[], facts: Facts): Standing =>
  standingBy(object, causes, facts.now, ({ kind, namespace, name }) => {
    if (kind !== 'Service') {
      const labels = labelSelectorMatcher((object as Deployment).spec.selector);
      return facts.list(pods, { namespace, labels, quiet: true });
    }
    const service = facts.get(services, namespace, name, { quiet: true });
    return service ? selectedPods(service, facts) : undefined;
  });
