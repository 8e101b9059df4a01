// Compares agent-traffic.ts with what a server's audit log shows of a real agent.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { userOfCertificate } from '../../../daemon/apimachinery/balsa/agent-identity.ts';
import { joinFlags } from '../../harness/cluster.ts';
import type { TestNode } from '../../harness/test-node.ts';
import type { Scope } from '../common/clean-up.ts';
import { sized } from '../common/size.ts';
import { shieldHost, Testbed } from '../common/testbed.ts';
import {
  type AgentRequest,
  identities,
  namespaceStart,
  periodic,
  podStart,
  podStop,
  policyWatches,
  rootCaWatch,
  watches,
} from './agent-traffic.ts';
import { preload } from './real-agent.ts';

interface AuditEvent {
  readonly verb: string;
  readonly requestURI: string;
  readonly sourceIPs?: readonly string[];
  readonly user: { readonly username: string };
}

const methods: Readonly<Record<string, string>> = { list: 'GET', create: 'POST', update: 'PUT' };
const names: Readonly<Record<string, string>> = { node: 'agent', namespace: 'default', pod: 'web' };
const fill = (text: string): string => text.replace(/\{(\w+)\}/g, (_, name: string) => names[name] ?? name);

/** The audit log has the user to which the server maps a certificate. */
function userOf(identity: string): string {
  const { user, groups } = identities.find(({ name }) => name === identity)!;
  return userOfCertificate({ name: user, groups }, ['{node}']).name;
}

const keyOfRow = ({ as, method, path }: AgentRequest): string => fill(`${userOf(as)} ${method} ${path}`);

/** Returns a request's path with its selectors, as the table has it. */
function pathOf(uri: string): string {
  const { pathname, searchParams } = new URL(uri, 'https://server');
  const selectors = [...searchParams].filter(([name]) => name.endsWith('Selector')).map((pair) => pair.join('='));
  return `${pathname}${selectors.length > 0 ? '?' : ''}${selectors.join('&')}`;
}

const keyOfEvent = ({ user, verb, requestURI }: AuditEvent): string =>
  `${user.username} ${methods[verb] ?? verb.toUpperCase()} ${pathOf(requestURI)}`;

/** Within `ms`, a periodic request can come once more or less. A pod's status updates can merge. */
function differences(events: readonly AuditEvent[], rows: readonly AgentRequest[], ms = 0): string[] {
  const seen = events.map(keyOfEvent);
  return [...new Set([...seen, ...rows.map(keyOfRow)])].flatMap((key) => {
    const times = rows.filter((row) => keyOfRow(row) === key).map(({ everyMs }) => (everyMs ? ms / everyMs : 1));
    const total = (round: (value: number) => number): number => times.reduce((sum, value) => sum + round(value), 0);
    const [least, most] = [total(Math.floor) - (/pods.*status$/.test(key) ? 1 : 0), total(Math.ceil)];
    const count = seen.filter((each) => each === key).length;
    return count >= least && count <= most ? [] : `${key}: ${count} times, and ${least} to ${most} in the table`;
  });
}

const watchDifferences = (events: readonly AuditEvent[], rows: readonly AgentRequest[]): string[] =>
  differences(
    events.filter(({ verb }) => verb === 'watch'),
    rows.map((row) => ({ ...row, method: 'WATCH' })),
  );

const isListOf = (rows: readonly AgentRequest[], uri: string): boolean =>
  rows.some(({ path }) => fill(path) === pathOf(uri));

const watchLogOf = (agent: TestNode): string => join(agent.directory, 'watches.log');

function acceptDifferences(agent: TestNode, rows: readonly AgentRequest[]): string[] {
  const lines = readFileSync(watchLogOf(agent), 'utf8').trimEnd().split('\n');
  const sent = lines.map((line) => JSON.parse(line) as { path: string; accept: string });
  return rows.flatMap(({ path, accept = 'application/json' }) => {
    const seen = new Set(sent.filter((watch) => pathOf(watch.path) === fill(path)).map((watch) => watch.accept));
    return seen.size === 1 && seen.has(accept) ? [] : `${path} accepts "${[...seen]}", and "${accept}" in the table`;
  });
}

/** Returns a function that returns the agent's requests since its last call. */
async function startAudited(server: TestNode, agent: TestNode): Promise<() => AuditEvent[]> {
  const policy = join(server.directory, 'audit-policy.json');
  const rules = [{ level: 'Metadata', omitStages: ['ResponseStarted', 'ResponseComplete'] }];
  writeFileSync(policy, JSON.stringify({ apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules }));
  await server.start(undefined, ['--role=server', `--audit-policy-file=${policy}`]);
  preload(agent, 'log-watches.mjs', watchLogOf(agent));
  await agent.start(undefined, await joinFlags(server));
  let linesRead = 0;
  return () => {
    const lines = readFileSync(join(server.dataDir, 'audit.log'), 'utf8').split('\n').slice(linesRead, -1);
    linesRead += lines.length;
    return lines
      .map((line) => JSON.parse(line) as AuditEvent)
      .filter(({ sourceIPs }) => sourceIPs?.[0] === agent.namespace.address);
  };
}

/** Returns how a real agent differs from the table. */
export async function checkAgent(scope: Scope): Promise<string[]> {
  shieldHost(scope);
  const testbed = new Testbed(scope);
  const [server, agent] = [testbed.host('server'), testbed.host('agent')];
  const newRequests = await startAudited(server, agent);
  await delay(2000);
  const found = watchDifferences(newRequests(), watches);

  const began = performance.now();
  const observed = delay(sized(22_000, 0));
  await server.kubectl(['run', 'web', '--image=balsa.local/demo:v1']);
  await server.kubectl(['wait', '--for=condition=Ready', 'pod/web']);
  await Promise.all([observed, delay(500)]);
  const ofPod = [...namespaceStart, ...podStart, { ...rootCaWatch, method: 'WATCH' }];
  found.push(...differences(newRequests(), [...periodic, ...ofPod], performance.now() - began));

  const sockets = await agent.namespace.exec(['ss', '-Htn', 'state', 'established', 'dst', server.namespace.address]);
  const [connections, expected] = [sockets.trim().split('\n').length, identities.length + 1];
  if (connections !== expected) found.push(`${connections} connections, and ${expected} in the table`);

  await server.apply({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: 'deny' },
    spec: {},
  });
  const stopBegan = performance.now();
  await server.kubectl(['delete', 'pod/web', '--grace-period=1']);
  await delay(500);
  const last = newRequests();
  const others = last.filter(({ verb, requestURI }) => verb !== 'watch' && !isListOf(policyWatches, requestURI));
  return [
    ...found,
    ...watchDifferences(last, policyWatches),
    ...differences(others, [...periodic, ...podStop], performance.now() - stopBegan),
    ...acceptDifferences(agent, [...watches, ...policyWatches]),
  ];
}
