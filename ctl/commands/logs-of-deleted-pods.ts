import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { KeptLog, LogsRequest } from '../../proto/generated/balsa/control/v1/control.ts';
import { isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { ifReadable } from '../losses/report.ts';
import { describeKeptLog, isLogOf, linesOfKeptLog, readKeptLogs } from '../objects/kept-logs.ts';
import { get, parseReference } from '../objects/objects.ts';
import { podNameIn } from '../objects/pod-choice.ts';
import type { LogLine } from '../objects/pod-logs.ts';
import { escapeControls } from '../output/terminal.ts';

/** A Job is often deleted with its pod. */
async function workloadOf(client: ControlClient, reference: string, namespace: string): Promise<KubernetesObject> {
  const pod = podNameIn(reference);
  if (pod !== undefined) return { kind: 'Pod', metadata: { name: pod } };
  return get<KubernetesObject>(client, parseReference(reference, undefined, namespace)).catch((error: unknown) => {
    const [, name] = /^jobs?(?:\.batch)?\/(.+)$/i.exec(reference) ?? [];
    if (!isNotFound(error) || name === undefined) throw error;
    return { kind: 'Job', metadata: { name } };
  });
}

/** Prints what the nodes have kept of the object's last failed pod. Returns false if there is nothing. */
export async function printKeptLogs(
  client: ControlClient,
  reference: string,
  { namespace, container, tailLines, sinceSeconds }: Omit<LogsRequest, 'pod'>,
  write: (line: LogLine) => void,
  isWanted: (log: KeptLog) => boolean = () => true,
): Promise<boolean> {
  const workload = await workloadOf(client, reference, namespace);
  // Without logs, the caller reports that there is no pod.
  const { logs = [], warnings = [] } = (await ifReadable(readKeptLogs(client, namespace, podNameIn(reference)))) ?? {};
  const isRecent = ({ finishedAt }: KeptLog): boolean =>
    sinceSeconds === undefined || Date.parse(finishedAt) > Date.now() - Number(sinceSeconds) * 1000;
  const own = logs
    .filter(isWanted)
    .filter((log) => isLogOf(workload, log) && ['', log.container].includes(container) && isRecent(log));
  const newest = own.filter(
    (log, index) => log.pod === own[0]?.pod && own.findIndex((one) => one.container === log.container) === index,
  );

  for (const warning of warnings) process.stderr.write(`warning: ${escapeControls(warning)}\n`);
  for (const log of newest) {
    process.stderr.write(`${escapeControls(describeKeptLog(log))}. The end of its log, without timestamps:\n`);
    const lines = linesOfKeptLog(log);
    for (const line of lines.slice(tailLines === undefined ? 0 : Math.max(0, lines.length - Number(tailLines))))
      write({ pod: log.pod, container: log.container, line });
  }
  return newest.length > 0;
}
