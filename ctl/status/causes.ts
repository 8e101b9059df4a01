// Runs the diagnosis of `balsactl why` on the pods and workloads that the server reports as unhealthy, for `balsactl status`.

import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { subjectText } from '../../daemon/health/problem.ts';
import { endsWithin } from '../../daemon/lib/bounded-wait.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { get } from '../objects/objects.ts';
import { oneLine } from '../output/terminal.ts';
import type { Explanation, ObjectName } from '../why/index.ts';

/** The time limit for diagnosing all objects together, because `balsactl status` must answer quickly on a large or broken cluster. */
const defaultTimeoutMs = 3000;
/**
 * The most lines of evidence shown for one cause. They must hold a crashed container's log excerpt,
 * whose last line is usually the error.
 */
const maxEvidenceLines = 8;

type Name = Omit<ObjectName, 'apiVersion'>;
type Cause = Explanation['causes'][number];

export interface Causes {
  /** The first cause of each object, without repetitions. */
  readonly causes: readonly Cause[];
  readonly notExplained: readonly (Name & { readonly reason: string })[];
}

export const noCauses: Causes = { causes: [], notExplained: [] };

const headline = ({ objects, summary }: Cause): string => `${subjectText(objects[0]!)}: ${summary}`;

/**
 * Diagnoses the objects one at a time, and changes nothing in the cluster. A diagnosis that is still running at the
 * timeout is not cancelled: it ends when the caller closes the client.
 */
export async function findCauses(
  client: ControlClient,
  { unhealthyPods, unhealthyWorkloads }: Pick<StatusResponse, 'unhealthyPods' | 'unhealthyWorkloads'>,
  timeoutMs = defaultTimeoutMs,
): Promise<Causes> {
  const objects = [
    ...unhealthyWorkloads.map((workload) => ({ ...workload, reason: '' })),
    ...unhealthyPods.map((pod) => ({ ...pod, kind: 'Pod' })),
  ];
  if (objects.length === 0) return noCauses;
  const { why } = await import('../why/index.ts');
  const causes = new Map<string, Cause>();
  const asked = new Set<string>();
  const explain = async ({ kind, namespace, name, reason }: (typeof objects)[number]): Promise<void> => {
    const reference = { resource: kind.toLowerCase().replace(/s?$/, (end) => (end ? 'ses' : 's')), namespace, name };
    const object = await get<KubernetesObject>(client, reference);
    // Of a controller's pods that fail for the same reason, only the first is diagnosed.
    const group = `${controllerOf(object)?.uid ?? object.metadata?.uid} ${reason}`;
    if (asked.has(group)) return;
    asked.add(group);
    const [cause] = (await why(client, reference, { passive: true })).causes;
    if (cause !== undefined) causes.set(headline(cause), cause);
  };

  const notExplained: Causes['notExplained'][number][] = [];
  const deadline = performance.now() + timeoutMs;
  let isLate = false;
  for (const object of objects) {
    const { kind, namespace, name } = object;
    try {
      isLate ||= !(await endsWithin(Math.max(0, deadline - performance.now()), explain(object)));
      if (isLate)
        notExplained.push({ kind, namespace, name, reason: `status waits only ${timeoutMs / 1000} s for causes` });
    } catch (error) {
      if (!isNotFound(error)) notExplained.push({ kind, namespace, name, reason: errorMessage(error) });
    }
  }
  return { causes: [...causes.values()], notExplained };
}

export function causesText({ causes, notExplained: [first, ...others] }: Causes): string {
  const lines = causes.flatMap((cause) => [
    '',
    `Cause: ${headline(cause)}`,
    ...cause.evidence.slice(0, maxEvidenceLines).map((line) => `  | ${line}`),
    ...(cause.next ? [`  Next: ${cause.next}${cause.command ? `:\n    ${cause.command}` : '.'}`] : []),
  ]);
  if (first !== undefined) {
    const more = others.length > 0 ? ` and ${others.length} more` : '';
    lines.push('', oneLine(`Not explained: ${subjectText(first)}${more} (${first.reason}). Ask balsactl why.`));
  }
  return lines.map((line) => `${line}\n`).join('');
}
