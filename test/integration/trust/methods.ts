import { readdirSync } from 'node:fs';
import { checkServerIdentity } from 'node:tls';
import { Client, credentials, Metadata, type MethodDefinition, type ServiceError, status } from '@grpc/grpc-js';
import { defaultApiPort, serverNameFor } from '../../../daemon/lib/tls-server-names.ts';
import { controlServerName } from '../../../daemon/transport/grpc/channel-options.ts';
import type { Credential } from './credentials.ts';

export interface Method extends MethodDefinition<object, object> {
  readonly port: number;
  /** Fills in the fields that a request leaves out. */
  complete(fields: object): object;
}

interface Server {
  readonly host: string;
  readonly ca: string;
}

/** Returns every method in the given folders of the generated code, by `<service>/<method>`. */
export async function methodsIn(portsByFolder: Readonly<Record<string, number>>): Promise<Map<string, Method>> {
  const found = new Map<string, Method>();
  for (const [folder, port] of Object.entries(portsByFolder)) {
    const directory = new URL(`../../../proto/generated/${folder}/`, import.meta.url);
    const modules = await Promise.all(readdirSync(directory).map((file) => import(new URL(file, directory).href)));
    for (const [name, service] of modules.flatMap(Object.entries))
      for (const method of name.endsWith('Service') ? Object.values<Method>(service) : []) {
        const complete = (fields: object): object => ({ ...method.requestDeserialize(Buffer.alloc(0)), ...fields });
        found.set(method.path.replace(/.*\./, ''), { ...method, port, complete });
      }
  }
  return found;
}

const controlPort = 6440;

/** Every method of the control and join APIs. */
export const methods = await methodsIn({ 'balsa/control/v1': controlPort, 'balsa/join/v1': defaultApiPort });

/** A client for the methods that have this port. The API's port leads to the join API only by the TLS server name. */
export function clientAt({ host, ca }: Server, port: number, pair: Credential['pair']): Client {
  const [root, key, cert] = [ca, pair?.key, pair?.cert].map((pem) => (pem ? Buffer.from(pem) : null));
  // The store's certificates name the host. With a wrong name, each call would fail and look like a refusal.
  const name = port === controlPort || port === defaultApiPort ? controlServerName : host;
  const tls = credentials.createSsl(root, key, cert, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
  });
  return new Client(`${host}:${port}`, tls, {
    'grpc.ssl_target_name_override': port === defaultApiPort ? serverNameFor('join') : controlServerName,
    'grpc.enable_http_proxy': 0,
  });
}

/** Open connections to the control port, since a handshake costs many times more than a call. */
const controlClients = new Map<Credential, Client>();

export function closeClients(): void {
  for (const client of controlClients.values()) client.close();
  controlClients.clear();
}

/** Whether the server lets the credential call the method. Throws when the answer shows neither. */
export async function isAdmitted(
  server: Server,
  name: string,
  credential: Credential,
  request: object = {},
): Promise<boolean> {
  const { port, path, requestSerialize, responseDeserialize, complete } = methods.get(name)!;
  const { pair, token } = credential;
  const kept = port === controlPort ? controlClients : undefined;
  const client = kept?.get(credential) ?? clientAt(server, port, pair);
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('authorization', `Bearer ${token}`);
  const call = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadata);
  const error = await new Promise<Pick<ServiceError, 'code'> | undefined>((resolve) => {
    call.on('error', resolve).on('end', resolve);
    // Apply and Belong report a refusal in their reply. A removed node must get no settings with it.
    call.on('data', (reply) => {
      const isRefusal = /forbidden/.test(reply.error) || (reply.removed === true && reply.settings === undefined);
      resolve(isRefusal ? { code: status.PERMISSION_DENIED } : undefined);
    });
    call.end(complete(request));
  });
  call.cancel();
  kept?.delete(credential);
  // A client whose connection has failed would fail its next call without asking the server.
  if (kept === undefined || error?.code === status.UNAVAILABLE) client.close();
  else kept.set(credential, client);
  if (error?.code === status.UNIMPLEMENTED || error?.code === status.INTERNAL) throw error;
  // A certificate that TLS refuses shows as a failed connection.
  const refusals = [status.UNAUTHENTICATED, status.PERMISSION_DENIED, status.UNAVAILABLE];
  return error === undefined || !refusals.includes(error.code);
}
