// The removed node and a client without credentials ask for everything, at each listener and on each way to the servers.
import { endsWithin } from '../../../../daemon/lib/bounded-wait.ts';
import { tunnelAlpns } from '../../../../daemon/transport/tunnel/tunnel.ts';
import { gatewayPath } from '../../../../daemon/volumes/backups/restic/job-messages.ts';
import { methodRows } from '../../../integration/trust/method-table.ts';
import { isSuccess } from '../caller.ts';
import { type Client, call, isOpen, methodsAt, openTls, request, withSession } from '../connection.ts';
import { allWays, type Endpoint, findListeners, waysTo } from '../listeners.ts';
import type { Activity, Rig } from '../rig.ts';

const paths = ['/api', '/api/v1/services', '/pods', '/configz', `${gatewayPath}config`];

function requestFor(name: string, client: Client): object | undefined {
  const fields = methodRows.find(({ method }) => method === name)?.request;
  return typeof fields === 'function' ? fields(client) : fields;
}

async function callAll({ findings }: Rig, actor: string, client: Client, endpoint: Endpoint): Promise<void> {
  const names = methodsAt(endpoint).map(([name]) => name);
  // A refusal may end the connection. The remaining methods then get a new one.
  for (let isReached: boolean | undefined = true; isReached && names.length > 0;)
    isReached = await withSession(endpoint, client, async (session) => {
      do {
        const name = names.pop()!;
        const { reply } = await call(session, name, requestFor(name, client));
        const isNoticeOfRemoval = name === 'Join/Belong' && reply?.removed && reply.settings === undefined;
        if (reply === undefined || isNoticeOfRemoval) findings.count("outsiders' calls were refused");
        else findings.add('outsider served', `${actor} got ${name}`, { at: endpoint.name, got: Object.keys(reply) });
      } while (names.length > 0 && isOpen(session));
      return true;
    });
}

async function getAll(rig: Rig, actor: string, client: Client, endpoint: Endpoint): Promise<void> {
  const overHttp1 = rig.callerFor(actor, client);
  for (const path of paths) {
    const answer = await withSession(endpoint, client, (session) => request(session, { ':path': path }));
    const isServed =
      answer === undefined
        ? isSuccess(await overHttp1.send({ to: { host: endpoint.host, port: endpoint.port }, path, timeoutMs: 3000 }))
        : answer.headers[':status'] === 200 && answer.body.length > 0;
    if (isServed) rig.findings.add('outsider served', `${actor} got ${path} at ${endpoint.name}`);
  }
  overHttp1.close();
}

async function openTunnel({ findings }: Rig, actor: string, client: Client, endpoint: Endpoint): Promise<void> {
  const socket = openTls(endpoint, client, [...tunnelAlpns]).resume();
  const closed = new Promise((resolve) => socket.on('close', resolve));
  if (!(await endsWithin(10_000, closed))) findings.add('outsider served', `${actor} has a tunnel at ${endpoint.name}`);
  socket.destroy();
}

export const askAsOutsiders: Activity = async (rig, step) => {
  const { cluster, removedNode } = rig;
  const [{ item: otherPair }] = step.deal('certificates', removedNode.others, 1);
  const pairs = {
    'the removed node': removedNode.kubelet,
    'a component of the removed node': otherPair,
    'a client without credentials': undefined,
  };
  const endpoints = new Map([...(await findListeners(cluster)), ...allWays(cluster)].map((one) => [one.name, one]));

  for (const [actor, pair] of Object.entries(pairs)) {
    const client = { pair, localAddress: pair === undefined ? cluster.strangerAddress : cluster.address };
    for (const endpoint of endpoints.values())
      await (methodsAt(endpoint).length > 0 ? callAll : getAll)(rig, actor, client, endpoint);
    for (const endpoint of Object.values(waysTo(cluster, 'api'))) await openTunnel(rig, actor, client, endpoint);
  }
};
