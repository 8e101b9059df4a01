// Describes a probe, and finds contradictions between it and the rest of its container's spec.
import type { Container, Probe } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { IntOrString } from '../../../daemon/apimachinery/types/intstr.ts';
import { likeness } from '../../../daemon/lib/near-name.ts';
import { some } from '../words.ts';

export const probeFields = ['startupProbe', 'livenessProbe', 'readinessProbe'] as const;
export type ProbeField = (typeof probeFields)[number];

/** A probe that is not tried within this time is a mistake, as a rule one of the unit. */
const longestWaitSeconds = 600;

export function handlerText({ httpGet, tcpSocket, grpc, exec }: Probe): string {
  if (httpGet) return `GET ${httpGet.path ?? '/'} on port ${httpGet.port}`;
  if (exec) return `exec ${exec.command?.join(' ').replace(/\s+/g, ' ').slice(0, 80)}`;
  return tcpSocket ? `TCP port ${tcpSocket.port}` : `gRPC on port ${grpc?.port}`;
}

/** The time from a container's start until a probe that never succeeds has failed often enough. */
export const allowanceMs = ({ initialDelaySeconds = 0, periodSeconds = 10, failureThreshold = 3 }: Probe): number =>
  (initialDelaySeconds + periodSeconds * failureThreshold) * 1000;

export const overlongWait = (probe: Probe | undefined): 'initialDelaySeconds' | 'periodSeconds' | undefined =>
  (['initialDelaySeconds', 'periodSeconds'] as const).find((key) => (probe?.[key] ?? 0) > longestWaitSeconds);

export const portOf = (probe: Probe | undefined): IntOrString | undefined =>
  (probe?.httpGet ?? probe?.tcpSocket ?? probe?.grpc)?.port;

export const declaredPorts = ({ ports = [] }: Container): number[] =>
  ports.filter(({ protocol = 'TCP' }) => protocol === 'TCP').map(({ containerPort }) => containerPort);

const numberOf = (port: IntOrString | undefined, { ports }: Container): number =>
  ports?.find(({ name }) => name === port)?.containerPort ?? Number(port);

/** Evidence that a probe's port is not meant: the container declares others, or its other probes use another. */
export function portDoubts(container: Container, field: ProbeField): string[] {
  const port = numberOf(portOf(container[field]), container);
  const declared = declaredPorts(container);
  if (declared.includes(port)) return [];
  const others = probeFields.filter(
    (other) => portOf(container[other]) && numberOf(portOf(container[other]), container) !== port,
  );
  return [
    ...(declared.length > 0 ? [`the container declares port ${some(declared, 8)}`] : []),
    ...others.filter((other) => other !== field).map((other) => `its ${other} uses port ${portOf(container[other])}`),
  ];
}

/** The other paths that the container's probes ask for at the same port. `isNear`: one is nearly this probe's. */
export function otherPaths(container: Container, field: ProbeField): { evidence: string[]; isNear: boolean } {
  const { path = '/', port } = container[field]?.httpGet ?? {};
  const others = probeFields.flatMap((other) => {
    const { httpGet } = container[other] ?? {};
    const isOther = httpGet && numberOf(httpGet.port, container) === numberOf(port, container) && httpGet.path !== path;
    return isOther ? [{ other, path: httpGet.path ?? '/' }] : [];
  });
  return {
    evidence: others.map((one) => `its ${one.other} asks for ${one.path}`),
    isNear: others.some((one) => likeness(path, one.path) > 0.8),
  };
}
