import { type Command, Option } from 'commander';
import { type JsonReader, lookupResource } from '../../daemon/rpc/resource-lookup.ts';
import { apiOf } from '../client/api-client.ts';
import { type ConnectionFlags, kubeconfigOf } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { inNamespace } from '../objects/objects.ts';

export interface NamespaceFlags {
  /** The namespace from `-n`, or else from the kubeconfig's context. Undefined means `default`. */
  readonly namespace?: string;
  /** The namespace is the context's. */
  readonly isNamespaceImplied?: boolean;
}

/** `-n`. Without it, `implyNamespace` gives the command the namespace of the kubeconfig's context. */
export class NamespaceOption extends Option {
  constructor(description = 'namespace', fallback = "that of the kubeconfig's context") {
    super('-n, --namespace <name>', `${description} (default: ${fallback})`);
  }
}

/** Runs before every command. */
export function implyNamespace(program: Command, command: Command): void {
  if (!command.options.some((option) => option instanceof NamespaceOption) || command.opts()['namespace']) return;
  let namespace: string | undefined;
  try {
    ({ namespace } = kubeconfigOf(program.opts<ConnectionFlags>()).context);
  } catch {
    return; // Connecting reports it, after the command has checked its arguments.
  }
  command.setOptionValue('namespace', namespace).setOptionValue('isNamespaceImplied', true);
}

/** Ends the report of a change with ` in namespace shop`, if the user did not type that namespace and it is not `default`. */
export const impliedPlace = ({ namespace, isNamespaceImplied }: NamespaceFlags): string =>
  isNamespaceImplied === true && namespace !== 'default' ? inNamespace(namespace) : '';

/** Reads each path once. */
export function discoveryOf(client: ControlClient): JsonReader {
  const answers = new Map<string, Promise<string>>();
  return {
    async json({ path }) {
      const answer = answers.getOrInsertComputed(path, apiOf(client).text);
      return { status: 200, value: JSON.parse(await answer) };
    },
  };
}

/** `impliedPlace` for a resource that may have no namespaces. */
export async function impliedPlaceOf(discovery: JsonReader, resource: string, flags: NamespaceFlags): Promise<string> {
  const place = impliedPlace(flags);
  return place !== '' && (await lookupResource(discovery, resource)).namespaced ? place : '';
}
