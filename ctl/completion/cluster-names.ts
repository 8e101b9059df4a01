import { homedir } from 'node:os';
import type { Table } from '../../daemon/apimachinery/table.ts';
import { GetRequest_Format } from '../../proto/generated/balsa/control/v1/control.ts';
import { connect, kubeconfigOf } from '../client/connection.ts';
import { credentialsOf } from '../client/credentials/user-credentials.ts';
import { get } from '../objects/objects.ts';
import type { TypedValues } from './offers.ts';

/** The timeout is short, because the user's shell is blocked while tab completion waits for the cluster. */
const timeoutMs = 5000;

/** Lists a resource's objects in the cluster and namespace that the typed flags choose. */
export async function listNames(resource: string, typed: TypedValues): Promise<string[]> {
  const { kubeconfig, context, server } = typed;
  // The shell passes the words unexpanded during completion, so a leading ~ or $HOME is expanded here.
  const flags = { kubeconfig: kubeconfig?.replace(/^(~|\$HOME)(?=\/)/, homedir), context, server };
  const namespace = typed['namespace'] ?? kubeconfigOf(flags).context.namespace ?? '';
  // An exec plugin must not ask for a login in the middle of the command line.
  credentialsOf(kubeconfigOf(flags), { unattendedTimeoutMs: timeoutMs });
  using client = connect(flags);
  const request = { resource, namespace, format: GetRequest_Format.TABLE };
  const { rows } = await get<Table>(client, request, AbortSignal.timeout(timeoutMs));
  return (rows ?? []).flatMap(({ object }) => object?.metadata?.name ?? []);
}
