import { errorMessage } from '../../lib/errors.ts';
import type { PlainRequest, PlainResponse } from '../../transport/grpc/server.ts';
import type { EmbeddedStore } from '../embedded/embedded-store.ts';

/**
 * `/health` as etcd has it: not well while an alarm is raised (`?exclude=NOSPACE` leaves that one out), without a leader, or when a
 * read fails. `?serializable=true` asks for this member alone.
 */
export async function serveHealth(store: EmbeddedStore, request: PlainRequest, response: PlainResponse): Promise<void> {
  const plainText = { 'content-type': 'text/plain; charset=utf-8' };
  if (request.method !== 'GET') {
    response.writeHead(405, { ...plainText, allow: 'GET' });
    response.end('Method Not Allowed\n');
    return;
  }
  const reason = await whatIsWrong(store, new URL(request.url ?? '/', 'http://store').searchParams);
  response.writeHead(reason === '' ? 200 : 503, plainText);
  response.end(JSON.stringify({ health: String(reason === ''), reason }) + (reason === '' ? '' : '\n'));
}

async function whatIsWrong(store: EmbeddedStore, query: URLSearchParams): Promise<string> {
  const excluded = query.getAll('exclude');
  const alarms = store.native.alarms().map(({ alarm }) => alarm.toUpperCase());
  const raised = alarms.find((alarm) => !excluded.includes(alarm));
  if (raised !== undefined) return `ALARM ${raised}`;
  if (query.get('serializable') === 'true') return '';
  if ((store.thread.state?.leader ?? 0) === 0) return 'RAFT NO LEADER';
  try {
    await store.thread.confirmRead();
    return '';
  } catch (error) {
    return `RANGE ERROR:${errorMessage(error)}`;
  }
}
