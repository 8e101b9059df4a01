import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { Command } from 'commander';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { hostPort } from '../../daemon/lib/host-port.ts';
import type { PortForwardRequest } from '../../proto/generated/balsa/control/v1/control.ts';
import { apiOf } from '../client/api-client.ts';
import { withServer } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { parseReference } from '../objects/objects.ts';
import { choosePod } from '../objects/pod-choice.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface Target {
  readonly namespace: string;
  readonly pod: string;
  readonly port: number;
}

/** `8080`, `8080:80` or `:80` (any free port here). Throws an Error that says so. */
function parsePorts(text: string): { readonly local: number; readonly remote: number } {
  const [, local, remote] = /^(?:(\d*):)?(\d+)$/.exec(text) ?? [];
  const numbers = { local: Number(local ?? remote), remote: Number(remote) };
  if (remote === undefined || numbers.remote < 1 || numbers.remote > 65535 || numbers.local > 65535)
    throw new UsageError(`${text}: expected ports as in 8080, 8080:80 or :80`);
  return numbers;
}

/** One connection from here to a pod; ends when either side does. */
async function join(client: ControlClient, socket: Socket, value: Target): Promise<void> {
  const closed = new AbortController();
  socket.on('error', () => {}).on('close', () => closed.abort());
  async function* requests(): AsyncGenerator<PortForwardRequest> {
    try {
      yield { request: { $case: 'start', value } };
      for await (const data of socket.iterator({ destroyOnReturn: false }))
        yield { request: { $case: 'data', value: data } };
    } finally {
      // A socket that is not read never sees its peer's end.
      socket.resume();
    }
  }

  try {
    for await (const { data } of client.portForward(requests(), closed))
      if (!socket.write(data)) await once(socket, 'drain', { signal: closed.signal });
    socket.end();
  } catch (error) {
    if (!socket.destroyed) process.stderr.write(`balsactl: port ${value.port}: ${errorMessage(error)}\n`);
    socket.destroy();
  }
}

/** Returns the pod to forward to. A Service's port is replaced by the port of one of its ready pods. */
async function targetOf(client: ControlClient, reference: string, namespace: string, port: number): Promise<Target> {
  const { resource, name } = parseReference(reference.includes('/') ? reference : `pod/${reference}`, undefined, '');
  if (!/^(svc|services?)$/i.test(resource))
    return { namespace, pod: await choosePod(client, reference, namespace), port };
  const api = apiOf(client);
  const service = await api.get(resources.services, { namespace: namespace || 'default', name });
  const ports = service.spec?.ports ?? [];
  const wanted = ports.find((each) => each.port === port);
  if (wanted === undefined)
    throw new Error(`service ${name} has no port ${port}, but ${ports.map((each) => each.port).join(', ') || 'none'}`);
  const ofService = { namespace: service.metadata.namespace, labelSelector: `kubernetes.io/service-name=${name}` };
  for (const slice of await api.items(resources.endpointslices, ofService)) {
    const found = slice.ports?.find((each) => (each.name ?? '') === (wanted.name ?? ''))?.port;
    const pod = slice.endpoints?.find((each) => each.conditions?.ready !== false)?.targetRef?.name;
    if (found !== undefined && pod !== undefined) return { namespace, pod, port: found };
  }
  throw new Error(
    `service ${name} has no pod that is ready: see balsactl describe service/${name} -n ${service.metadata.namespace}`,
  );
}

async function listen(
  client: ControlClient,
  reference: string,
  text: string,
  flags: PortForwardFlags,
): Promise<Server> {
  const { namespace = '', address } = flags;
  const { local, remote } = parsePorts(text);
  const target = await targetOf(client, reference, namespace, remote);
  const server = createServer({ allowHalfOpen: true }, (socket) => join(client, socket, target));
  server.listen(local, address);
  await once(server, 'listening').catch(({ code }: NodeJS.ErrnoException) => {
    throw new Error(
      code === 'EADDRINUSE' || code === 'EACCES'
        ? `${text}: the local port ${local} is ${code === 'EACCES' ? "root's" : 'in use'}: choose another, or :${remote} for a free one`
        : `--address ${address}: this host cannot listen there (${code}): give one of its addresses`,
    );
  });
  const { port } = server.address() as AddressInfo;
  const from = hostPort(address, port);
  tell(flags, `Forwarding from ${from} -> ${target.port}`, { address, port, pod: target.pod, podPort: target.port });
  return server;
}

interface PortForwardFlags extends OutputFlags {
  readonly namespace?: string;
  readonly address: string;
}

/** `balsactl port-forward <pod|service/name> <ports...>`: goes on until it is interrupted. */
export function addPortForward(program: Command): void {
  program
    .command('port-forward <object> <ports...>')
    .description('forward local ports to a pod, a workload or a Service, as in 8080:80')
    .addOption(new NamespaceOption())
    .option('--address <address>', 'local address to listen on', '127.0.0.1')
    .addOption(outputOption())
    .action((object: string, ports: readonly string[], flags: PortForwardFlags) =>
      withServer(program, async (client) => {
        const servers = await Promise.all(ports.map((text) => listen(client, object, text, flags)));
        await Promise.all(servers.map((server) => once(server, 'close')));
      }),
    );
}
