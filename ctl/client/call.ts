import type { ServiceError } from '@grpc/grpc-js';
import type { Command } from 'commander';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { type ConnectionFlags, connect } from './connection.ts';

/** One answer of the control API: `await call<StatusResponse>((done) => client.status({}, done))`. */
export const call = <Out>(send: (done: (error: ServiceError | null, reply: Out) => void) => unknown): Promise<Out> =>
  new Promise((resolve, reject) => {
    send((error, reply) => (error === null ? resolve(reply) : reject(error)));
  });

/** Does `work` with a connection to the server that the command line names, and hangs up. */
export async function withServer<T>(program: Command, work: (client: ControlClient) => Promise<T>): Promise<T> {
  const client = connect(program.opts<ConnectionFlags>());
  try {
    return await work(client);
  } finally {
    client.close();
  }
}
