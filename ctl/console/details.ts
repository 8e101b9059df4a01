// The parts of an object's page that other objects, or the nodes, hold.

import { X509Certificate } from 'node:crypto';
import { usageHistoryShape } from '../../daemon/apimachinery/balsa/usage-history.ts';
import { isControlledBy } from '../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Event, Secret } from '../../daemon/apimachinery/types/core-v1.ts';
import type { Ingress } from '../../daemon/apimachinery/types/networking-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { failureOf, isComplete } from '../../daemon/health/rules/workloads.ts';
import { inTurns } from '../../daemon/lib/in-turns.ts';
import { apiOf } from '../client/api-client.ts';
import { unlessForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { readKubeletReport } from '../cluster/kubelet-report.ts';
import { inOrder, lastSeen } from '../objects/event-rows.ts';
import { describeKeptLog, isLogOf, linesOfKeptLog, readKeptLogs } from '../objects/kept-logs.ts';
import { get } from '../objects/objects.ts';
import { failureText } from './failure.ts';
import { qualifiedKind } from './kinds.ts';
import { shownLine } from './logs.ts';
import type { Located } from './parameters.ts';
import { type Calls, idOf } from './protocol.ts';

type Reply<Name extends keyof Calls> = Promise<Calls[Name]['reply']>;

const maxKeptLogs = 3;
const maxWarnings = 50;
/** The API does not bound the texts of an event. */
const maxTextLength = 1024;

/** Newest first. */
export async function runsOf(client: ControlClient, { reference, namespace }: Located): Reply<'runs'> {
  const cronJob = await get<KubernetesObject>(client, reference);
  const jobs = (await apiOf(client).items(resources.jobs, { namespace })).filter((job) => isControlledBy(job, cronJob));
  const runs = jobs.map((job) => {
    const failure = failureOf(job);
    const [health, state] = failure
      ? (['failing', `Failed: ${failure.reason}`] as const)
      : isComplete(job)
        ? (['healthy', 'Complete'] as const)
        : (['progressing', 'Running'] as const);
    const id = idOf({ kind: 'Job', namespace, name: job.metadata.name ?? '' });
    return { id, health, state, created: Date.parse(job.metadata.creationTimestamp ?? '') };
  });
  return { runs: runs.sort((a, b) => b.created - a.created) };
}

function describeCertificate({ data }: Secret): string {
  const { issuer, validTo } = new X509Certificate(Buffer.from(data?.['tls.crt'] ?? '', 'base64'));
  const end = new Date(validTo);
  return `${end < new Date() ? 'expired on' : 'valid until'} ${end.toISOString().slice(0, 10)}, from ${issuer.replaceAll('\n', ', ')}`;
}

export async function certificatesOf(client: ControlClient, { reference, namespace }: Located): Reply<'certificates'> {
  const { tls = [] } = (await get<Ingress>(client, reference)).spec;
  const rows = tls.map(async ({ hosts = ['*'], secretName: name }) => [
    hosts.join(', '),
    name ?? '',
    name
      ? await apiOf(client).get(resources.secrets, { namespace, name }).then(describeCertificate).catch(failureText)
      : 'the default certificate',
  ]);
  return { rows: await Promise.all(rows) };
}

export async function keptLogsOf(
  client: ControlClient,
  { reference, namespace, kind, name }: Located,
): Reply<'keptLogs'> {
  const object = kind === 'Pod' ? { kind, metadata: { name } } : await get<KubernetesObject>(client, reference);
  const { logs = [] } = (await unlessForbidden(readKeptLogs(client, namespace, kind === 'Pod' ? name : ''))) ?? {};
  const own = logs.filter((log) => isLogOf(object, log)).slice(0, maxKeptLogs);
  return { logs: own.map((log) => ({ heading: describeKeptLog(log), lines: linesOfKeptLog(log).map(shownLine) })) };
}

export const usageHistoryOf = (client: ControlClient, { name }: Located): Reply<'usageHistory'> =>
  readKubeletReport(client, name, 'stats/history', usageHistoryShape);

export function objectOfEvent({
  involvedObject: { apiVersion = '', kind = '', namespace = '', name = '' },
}: Event): string {
  return idOf({ kind: qualifiedKind(kind, apiVersion.split('/').at(-2) ?? ''), namespace, name });
}

/** The newest Warning event of each object and reason. Namespaces take turns, because an event's writer chooses its time. */
export async function recentWarnings(client: ControlClient): Reply<'warnings'> {
  const items = (await unlessForbidden(apiOf(client).items(resources.events, { fieldSelector: 'type=Warning' }))) ?? [];
  const keyOf = (event: Event): string => `${objectOfEvent(event)} ${event.reason}`;
  const newest = new Map(inOrder(items).map((event) => [keyOf(event), event]));
  const shown = inTurns(inOrder([...newest.values()]).toReversed(), ({ metadata }) => metadata.namespace);
  return {
    warnings: inOrder(shown.slice(0, maxWarnings))
      .toReversed()
      .map((event) => ({
        id: objectOfEvent(event).slice(0, maxTextLength),
        reason: event.reason?.slice(0, maxTextLength) ?? '',
        message: event.message?.slice(0, maxTextLength) ?? '',
        time: lastSeen(event),
      })),
  };
}
