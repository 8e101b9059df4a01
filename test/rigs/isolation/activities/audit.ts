// Users make one call each, on each way to the servers. An audit log must have every user, with the address that it came from.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pollUntil } from '../../../../daemon/lib/retry.ts';
import { readPair } from '../../../../daemon/pki/pki.ts';
import { issue } from '../../../../daemon/transport/tls/certificate.ts';
import type { Json } from '../caller.ts';
import { auditedGroup, type Cluster } from '../cluster.ts';
import { call, methodsAt, request, withSession } from '../connection.ts';
import { findListeners, waysTo } from '../listeners.ts';
import { markerName, victim } from '../markers.ts';
import type { Activity } from '../rig.ts';

const secret = { resource: 'secrets', namespace: victim, name: markerName };
const secretRequest = { ':path': `/api/v1/namespaces/${victim}/secrets/${markerName}`, 'x-forwarded-for': '192.0.2.1' };
/** These change nothing. */
const methodNames = ['Control/Get', 'Control/SaveSnapshot', 'Settings/List', 'Backups/ListClaims'];
const groupsOf = { 'an administrator': ['system:masters', auditedGroup], 'a user without rights': [auditedGroup] };

function readRecords({ server, secondServer }: Cluster): Json[] {
  const files = [server, secondServer].map(({ dataDir }) => join(dataDir, 'audit.log')).filter(existsSync);
  return files.flatMap((file) => readFileSync(file, 'utf8').split('\n').slice(0, -1)).map((line) => JSON.parse(line));
}

const userOf = ({ user, impersonatedUser = user }: Json): string => impersonatedUser.username;

export const checkAudit: Activity = async ({ cluster, findings }, step) => {
  const ca = readPair(join(cluster.server.dataDir, 'pki'), 'ca')!;
  const oldPorts = (await findListeners(cluster)).filter(
    (listener) => listener.service === undefined && methodsAt(listener).some(([name]) => methodNames.includes(name)),
  );
  const endpoints = [
    ...Object.values(waysTo(cluster, 'api')),
    ...Object.values(waysTo(cluster, 'control')),
    ...oldPorts,
  ];

  const calls: { user: string; what: string; at: string; from: string }[] = [];
  for (const endpoint of endpoints)
    for (const name of endpoint.service === 'api' ? ['GET'] : methodNames)
      for (const [who, organizations] of Object.entries(groupsOf)) {
        const user = `user-${step.round}-${calls.length}`;
        const pair = await issue(ca, { commonName: user, organizations, usages: ['client'], days: 1 }, new Date());
        const answer = await withSession<unknown>(endpoint, { pair }, (session) =>
          name === 'GET' ? request(session, secretRequest) : call(session, name, name === 'Control/Get' ? secret : {}),
        );
        if (answer === undefined) throw new Error(`${who} cannot connect to ${endpoint.name}`);

        const from = endpoint.host === cluster.balancerAddress ? cluster.balancerAddress : cluster.address;
        calls.push({ user, what: `${name} by ${who}`, at: endpoint.name, from });
      }

  const areAllRecorded = (): boolean => {
    const users = new Set(readRecords(cluster).map(userOf));
    return calls.every(({ user }) => users.has(user));
  };
  await pollUntil(areAllRecorded, { intervalMs: 500, timeoutMs: 5000 });

  const records = readRecords(cluster);
  for (const { user, what, at, from } of calls) {
    const own = records.filter((record) => userOf(record) === user);
    // The earlier addresses are those of the client's own headers.
    const wrong = own.find(({ sourceIPs }) => sourceIPs?.at(-1) !== from);
    if (own.length === 0) findings.add('not audited', what, { at });
    else if (wrong !== undefined) findings.add('not audited', `the client's address, at ${at}`, { from, wrong });
    else findings.count('calls were audited');
  }
};
