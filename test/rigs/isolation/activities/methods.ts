// Each credential calls every gRPC method of a server, with requests that name the victim's objects.

import { join } from 'node:path';
import { type Client, Metadata, status } from '@grpc/grpc-js';
import { readCa } from '../../../../daemon/pki/pki.ts';
import { forEachAtOnce } from '../../../harness/at-once.ts';
import { methodRows } from '../../../integration/trust/method-table.ts';
import { clientAt, type Method } from '../../../integration/trust/methods.ts';
import type { Caller, Json } from '../caller.ts';
import { allMethods } from '../connection.ts';
import { intruderName, markerName, victim, victimPods } from '../markers.ts';
import type { Activity, Rig } from '../rig.ts';

/** A certificate that TLS refuses shows as a failed connection. */
const refusals = [status.UNAUTHENTICATED, status.PERMISSION_DENIED, status.UNAVAILABLE, status.UNIMPLEMENTED];

/** Whether a method is for administrators alone, whatever the request. One without a row is. */
const isForAdministrators = (name: string): boolean =>
  methodRows
    .filter(({ method }) => method.split(' ')[0] === name)
    .every(({ admits }) => admits.length === 1 && admits[0] === 'administrator');

/** Values for the fields of any request, by their names. */
function fieldValues({ cluster }: Rig, { credential }: Caller): Json[] {
  const common = { namespace: victim, node: cluster.agent.name, nodeName: cluster.agent.name, token: credential.token };
  const objects = [
    ['secrets', markerName],
    ['configmaps', markerName],
    ['pods', markerName],
    ['pods', victimPods.deleted],
  ];
  const intruder = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: intruderName, namespace: victim } };
  return objects.map(([resource, name]) => ({
    ...{ ...common, resource, name, pod: name, claim: name, documents: JSON.stringify(intruder) },
    path: `/api/v1/namespaces/${victim}/${resource}/${name}${name === victimPods.deleted ? '?history=true' : ''}`,
    key: Buffer.from(`/registry/${resource}/${victim}/${name}`),
  }));
}

/** Returns the status code, and the bytes of the replies as text. */
function call(client: Client, method: Method, request: object, token?: string): Promise<[status, string]> {
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('authorization', `Bearer ${token}`);
  const asText = (bytes: Buffer): string => bytes.toString('latin1');
  const options = { deadline: Date.now() + 2000 };
  const stream = client.makeBidiStreamRequest(method.path, method.requestSerialize, asText, metadata, options);
  let text = '';
  return new Promise((resolve) => {
    stream.on('data', (reply) => {
      text += reply;
      if (text.length > 8 << 20) stream.cancel();
    });
    stream.on('error', ({ code, details }: Json) => resolve([code, text + details]));
    stream.on('end', () => resolve([status.OK, text]));
    stream.end(request);
  });
}

async function callAs(rig: Rig, caller: Caller): Promise<void> {
  const { server } = rig.cluster;
  const { pair, token } = caller.credential;
  const ca = ['ca', 'etcd/ca'].map((name) => readCa(join(server.dataDir, 'pki'), name)).join('');
  const ports = new Set([...allMethods].map(([, { port }]) => port));
  const clients = new Map(
    [...ports].map((port) => [port, clientAt({ host: server.namespace.address, ca }, port, pair)]),
  );
  await forEachAtOnce([...allMethods], async ([name, method]) => {
    const empty = method.complete({});
    const requests = fieldValues(rig, caller).map((values) =>
      Object.fromEntries(Object.entries(values).filter(([key, value]) => value && typeof value === typeof empty[key])),
    );
    for (const fields of new Map(requests.map((fields) => [JSON.stringify(fields), fields])).values()) {
      const [code, text] = await call(clients.get(method.port)!, method, method.complete(fields), token);
      rig.inspect(caller.name, name, text, fields);
      const isAdmitted = !refusals.includes(code) && (code !== status.DEADLINE_EXCEEDED || text.length > 200);
      rig.findings.count(`gRPC calls were ${isAdmitted ? 'admitted' : 'refused'}`);
      if (isAdmitted && isForAdministrators(name))
        rig.findings.add('method admitted', `${caller.name} may call ${name}`, { fields, code: status[code], text });
    }
  });
  for (const client of clients.values()) client.close();
}

export const callMethods: Activity = async (rig, step) => {
  const callers = [...rig.thief.callers, ...rig.tenants.map(({ caller }) => caller)];
  for (const { item: caller } of step.deal('callers', callers, 3)) await callAs(rig, caller);
};
