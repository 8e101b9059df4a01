// The ends of failed containers' logs, which nodes keep after the pods are gone.

import { labelSelectorMatcher } from '../../daemon/apimachinery/label-selector.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { LabelSelector } from '../../daemon/apimachinery/types/meta-v1.ts';
import type { KeptLog, KeptLogsResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ControlClient } from '../client/services.ts';

const timeoutMs = 30_000;

/** Newest first. `pod`: empty for all of the namespace. */
export const readKeptLogs = (client: ControlClient, namespace: string, pod = ''): Promise<KeptLogsResponse> =>
  client.keptLogs({ namespace, pod }, { timeoutMs });

/** Whether a log is of this workload's pods. A CronJob's Jobs may be gone too, and are known by their names. */
export function isLogOf(workload: KubernetesObject, { pod, controller, labels }: KeptLog): boolean {
  const { kind, metadata: { name } = {} } = workload;
  if (kind === 'Pod') return pod === name;
  if (kind === 'CronJob') return controller.replace(/-(manual-)?[^-]+$/, '') === `Job/${name}`;
  const { selector } = (workload as { spec?: { selector?: LabelSelector } }).spec ?? {};
  return selector === undefined
    ? controller === `${kind}/${name}`
    : kind !== 'Service' && labelSelectorMatcher(selector).matches(labels);
}

export const describeKeptLog = ({ pod, container, exitCode, finishedAt, node }: KeptLog): string =>
  `container ${container} of the deleted pod ${pod} ended with exit code ${exitCode} at ${finishedAt.slice(0, 19)}Z on ${node}`;

export const linesOfKeptLog = ({ text }: KeptLog): string[] => (text === '' ? [] : text.replace(/\n$/, '').split('\n'));

/** The last lines, below a heading. */
export function excerptOfKeptLog(log: KeptLog, lines: number): string[] {
  const last = linesOfKeptLog(log).slice(-lines);
  return [`${describeKeptLog(log)}:`, ...last.map((line) => `  ${line}`)];
}
