import { promisify } from 'node:util';
import { type Server, ServerCredentials } from '@grpc/grpc-js';
import {
  type PluginInfo,
  type RegistrationServer,
  RegistrationService,
} from '../../../proto/generated/pluginregistration/v1/api.ts';

/** Makes the server listen without TLS on `unix://<path>` or `<host>:<port>`. Resolves to the port. */
export const listenGrpc = (server: Server, address: string): Promise<number> =>
  promisify(server.bindAsync.bind(server))(address, ServerCredentials.createInsecure());

/** Makes the server a plug-in that the kubelet can find. Resolves to the kubelet's refusal, which is empty if it accepts. */
export function awaitRegistration(server: Server, info: PluginInfo): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  server.addService(RegistrationService, {
    getInfo: (_, answer) => answer(null, info),
    notifyRegistrationStatus({ request }, answer) {
      answer(null, {});
      resolve(request.error);
    },
  } satisfies RegistrationServer);
  return promise;
}
