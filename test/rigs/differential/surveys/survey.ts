import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { servingCertificate, type TestingPair } from '../../../../daemon/api/testing/certificates.ts';
import { type Answer, TestingHttp } from '../../../../daemon/api/testing/http.ts';
import type { TestingServer } from '../../../../daemon/api/testing/server.ts';
import { settledValue } from '../differences.ts';
import type { Setup } from '../pair.ts';

/** One server, as a survey has it before it. */
export interface Visit {
  readonly server: TestingServer;
  readonly isOriginal: boolean;
  readonly admin: TestingHttp;
  /** A client with that certificate, or none. It is closed after the visit. */
  client(credentials: TestingPair | null): TestingHttp;
  /** Notes what is compared, under a title of its own. */
  see(title: string, value: unknown): void;
}

export interface PreparedSurvey extends Setup {
  visit(visit: Visit): Promise<void>;
  stop?(): void;
}

/** Questions that a script cannot ask, as they need a server that is set up for them, or others beside it. `directory`: for files. */
export type Survey = (directory: string) => Promise<PreparedSurvey>;

export async function observe(
  survey: PreparedSurvey,
  server: TestingServer,
  isOriginal = false,
): Promise<[title: string, unknown][]> {
  const seen: [string, unknown][] = [];
  const clients: TestingHttp[] = [];
  const client = (credentials: TestingPair | null) => clients[clients.push(new TestingHttp(server, credentials)) - 1]!;
  try {
    const see = (title: string, value: unknown) => void seen.push([title, settledValue(value ?? null)]);
    await survey.visit({ server, isOriginal, admin: client(server.admin), client, see });
  } catch (cause) {
    throw new Error(`the survey has failed after "${seen.at(-1)?.[0] ?? 'its start'}"`, { cause });
  } finally {
    await Promise.all(clients.map((each) => each.close()));
  }
  return seen;
}

/** Yields the path. */
export function writeFile(directory: string, name: string, content: string | object): string {
  writeFileSync(join(directory, name), typeof content === 'string' ? content : JSON.stringify(content));
  return join(directory, name);
}

/** A server that the API's calls: an issuer, a webhook, an extension. What `answer` yields is sent as JSON, unless it has answered itself. */
export async function startNeighbour(
  authority: TestingPair,
  answer: (request: IncomingMessage, body: Answer['body'], response: ServerResponse) => unknown,
): Promise<{ readonly url: string; readonly port: number; stop(): void }> {
  const tls = { ...servingCertificate(authority, 'IP:127.0.0.1'), requestCert: true, rejectUnauthorized: false };
  const server = createServer(tls, async (request, response) => {
    const sent = await text(request);
    const value = await answer(request, sent === '' ? undefined : JSON.parse(sent), response);
    if (!response.headersSent) response.setHeader('content-type', 'application/json').end(JSON.stringify(value));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  return { url: `https://127.0.0.1:${port}`, port, stop: () => server.close().closeAllConnections() };
}

/** The kubeconfig by which the original finds a webhook. */
export const webhookConfig = (server: string, ca: string): object => ({
  apiVersion: 'v1',
  kind: 'Config',
  clusters: [{ name: 'a', cluster: { server, 'certificate-authority-data': btoa(ca) } }],
  users: [{ name: 'a', user: {} }],
  contexts: [{ name: 'a', context: { cluster: 'a', user: 'a' } }],
  'current-context': 'a',
});

/** Who a client is taken for, or how it is refused. */
export async function whoIs(client: TestingHttp, headers: Record<string, string | string[]> = {}): Promise<unknown> {
  const { code, body } = await client.send('POST', '/apis/authentication.k8s.io/v1/selfsubjectreviews', {}, headers);
  return code === 201 ? body.status.userInfo : body.message;
}
