// The cluster IP and the node ports of a Service, which another Service may have taken since.

import { copyJson } from '../../daemon/apimachinery/json-value.ts';
import type { Service, ServiceSpec } from '../../daemon/apimachinery/types/core-v1.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { type ApiObject, type Subject, type UndoApi, write } from './api.ts';

export interface Allocation {
  /** Such as `the node port 30080`. */
  readonly name: string;
  /** Removes it, so that the server allocates another. */
  drop(spec: ServiceSpec): void;
}

const clusterIp = (address: string): Allocation => ({
  name: `the cluster IP ${address}`,
  drop(spec) {
    delete spec.clusterIP;
    delete spec.clusterIPs;
  },
});

const nodePort = (number: number): Allocation => ({
  name: `the node port ${number}`,
  drop(spec) {
    for (const port of spec.ports ?? []) if (port.nodePort === number) delete port.nodePort;
    if (spec.healthCheckNodePort === number) delete spec.healthCheckNodePort;
  },
});

/** Leaves out the cluster IP and the health check's port if the present Service has one: those cannot change. */
function allocationsOf(
  { clusterIP, ports = [], healthCheckNodePort }: ServiceSpec,
  present: ServiceSpec,
): Allocation[] {
  const numbers = [...ports.map((port) => port.nodePort), present.healthCheckNodePort ? 0 : healthCheckNodePort];
  return [
    ...(clusterIP && clusterIP !== 'None' && !present.clusterIP ? [clusterIp(clusterIP)] : []),
    ...[...new Set(numbers)].flatMap((number) => (number ? [nodePort(number)] : [])),
  ];
}

/**
 * Returns the allocations for which the server refuses a Service. Dry runs find them, because a Status has no reason for a taken
 * address. Throws the server's refusal if the Service is invalid without them too.
 */
export async function refusedAllocations(
  api: UndoApi,
  subject: Subject,
  service: Service,
  present: Service | undefined,
): Promise<Allocation[]> {
  const tryWithout = (allocations: readonly Allocation[]): Promise<unknown> => {
    const trial = copyJson(service);
    for (const { drop } of allocations) drop(trial.spec);
    return write(api, subject, trial as ApiObject, true);
  };
  const all = allocationsOf(service.spec, present?.spec ?? {});
  await tryWithout(all);
  const refused: Allocation[] = [];
  for (const allocation of all)
    await tryWithout(all.filter((other) => other !== allocation)).catch((error: unknown) => {
      if (!hasStatus(error, grpcStatus.invalidArgument)) throw error;
      refused.push(allocation);
    });
  return refused;
}
