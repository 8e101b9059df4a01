// Collects from the nodes the logs that they have kept of a namespace's deleted pods.

import {
  ControlService,
  type KeptLog,
  type KeptLogsRequest,
  type KeptLogsResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { apiError, unlessNotFound } from '../apimachinery/api-error.ts';
import type { HistoryPage } from '../apimachinery/balsa/history.ts';
import type { SelfSubjectAccessReview } from '../apimachinery/types/authorization-v1.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { namespaces, nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { errorMessage } from '../lib/errors.ts';
import { isSilent } from '../node-loss/rules/node-loss.ts';
import { callNode, type NodeAccess } from '../rpc/call-node.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import { confirmedByHistory } from './kept-log-history.ts';

const nodeTimeoutMs = 5000;
const nodesAtOnce = 8;
const maxLogs = 100;
/** A node keeps less, but an agent's answer is not trusted. */
const maxTextLength = 16 << 10;

export interface KeptLogSources {
  /** The administrator's. */
  readonly client: ApiClient;
  readonly access: NodeAccess;
}

async function requireLogAccess(caller: RestCaller, { namespace, pod }: KeptLogsRequest): Promise<void> {
  const resourceAttributes = { verb: 'get', resource: 'pods', subresource: 'log', namespace, name: pod };
  const { value } = await caller.json<SelfSubjectAccessReview>({
    method: 'POST',
    path: '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews',
    body: JSON.stringify({
      apiVersion: 'authorization.k8s.io/v1',
      kind: 'SelfSubjectAccessReview',
      spec: { resourceAttributes },
    }),
  });
  if (value.status?.allowed !== true)
    throw apiError(
      'Forbidden',
      `User "${caller.identity.name}" cannot get resource "pods/log" in the namespace "${namespace}"`,
    );
}

async function askNode(node: Node, namespace: string, access: NodeAccess): Promise<KeptLog[]> {
  if (isSilent(node)) throw new Error('it does not answer');

  const asking = callNode(access, node, ControlService.keptLogs, { namespace, pod: '' }, { timeoutMs: nodeTimeoutMs });
  // A simulated node keeps no logs, and has no such route.
  const logs = (await unlessNotFound(asking))?.logs ?? [];
  return logs.map((log) => ({ ...log, node: node.metadata.name ?? '', text: log.text.slice(-maxTextLength) }));
}

export async function collectKeptLogs(
  caller: RestCaller,
  given: KeptLogsRequest,
  sources: KeptLogSources,
): Promise<KeptLogsResponse> {
  const request = { ...given, namespace: given.namespace || 'default' };
  await requireLogAccess(caller, request);
  const namespace = await sources.client.get(namespaces, { name: request.namespace });
  const readHistory = async (pod: string): Promise<HistoryPage> => {
    const path = `/api/v1/namespaces/${encodeURIComponent(request.namespace)}/pods/${encodeURIComponent(pod)}`;
    return (await caller.json<HistoryPage>({ method: 'GET', path, query: { history: 'true' } })).value;
  };

  const waiting = [...(await sources.client.list(nodes)).items];
  const response: KeptLogsResponse = { logs: [], warnings: [] };
  const askNext = async (): Promise<void> => {
    for (let node = waiting.pop(); node !== undefined; node = waiting.pop())
      try {
        const claimed = (await askNode(node, request.namespace, sources.access))
          .filter(({ pod }) => ['', pod].includes(request.pod))
          .slice(0, maxLogs);
        const logs = await confirmedByHistory(claimed, namespace, readHistory);
        response.logs = [...response.logs, ...logs]
          .sort((a, b) => b.finishedAt.localeCompare(a.finishedAt))
          .slice(0, maxLogs);
      } catch (error) {
        response.warnings.push(`node ${node.metadata.name} may have further logs: ${errorMessage(error)}`);
      }
  };
  await Promise.all(Array.from({ length: nodesAtOnce }, askNext));
  return response;
}
