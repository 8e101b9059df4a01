import { isSidecar } from '../../../daemon/apimachinery/host-ports.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { ContainerPort, Pod, Service, ServicePort } from '../../../daemon/apimachinery/types/core-v1.ts';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { type Cause, isFault, type Remedy, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { portOrigins } from '../implausible/ports.ts';
import { borrowedImage } from '../implausible/program.ts';
import { didYouMean } from '../near-miss.ts';
import { strategicPatchCommand } from '../remedies.ts';
import type { Walk } from '../walk.ts';
import { commandFor, editCommand, shortName, since, some } from '../words.ts';
import { isKnownReady } from './pod-node.ts';
import { changeTemplate, topOwner } from './pod-owner.ts';
import { isAnothers } from './selector.ts';

/** Pods of this many controllers are looked into. */
const maxSamples = 3;

const declaredPorts = ({ spec }: Pod, protocol = 'TCP'): ContainerPort[] =>
  [...spec.containers, ...(spec.initContainers ?? []).filter(isSidecar)]
    .flatMap(({ ports = [] }) => ports)
    .filter((port) => (port.protocol ?? 'TCP') === protocol);

/** The number that a Service's port leads to in a pod. */
export function targetPortIn(pod: Pod, { port, targetPort = port, protocol }: ServicePort): number | undefined {
  if (typeof targetPort === 'number') return targetPort;
  return declaredPorts(pod, protocol).find(({ name }) => name === targetPort)?.containerPort;
}

/** A patch only where no other reading is left: the pods are this Service's own, and none of its other ports leads there. */
function retarget(
  service: Service,
  port: ServicePort,
  candidates: readonly (number | string)[],
  pod: Pod,
  facts: Facts,
): Remedy {
  const [candidate] = candidates;
  // A route sees only the port that it uses.
  const { ports = [] } = (
    facts.get(services, service.metadata.namespace, service.metadata.name ?? '', { quiet: true }) ?? service
  ).spec;
  const number = targetPortIn(pod, { ...port, targetPort: candidate });
  const isTaken = ports.some((one) => one.port !== port.port && targetPortIn(pod, one) === number);
  // A strategic merge patch finds the entry by its port alone.
  if (
    new Set(candidates).size !== 1 ||
    (port.protocol ?? 'TCP') !== 'TCP' ||
    isTaken ||
    isAnothers(topOwner(pod, facts), service, facts)
  )
    return editCommand(service);
  return strategicPatchCommand(service, { spec: { ports: [{ port: port.port, targetPort: candidate }] } });
}

function unknownName(service: Service, port: ServicePort, pod: Pod, facts: Facts): Cause {
  const declared = declaredPorts(pod, port.protocol);
  const hint = didYouMean(
    String(port.targetPort),
    declared.flatMap(({ name }) => name ?? []),
  );
  const candidates = declared.map(({ name, containerPort }) => name ?? containerPort);
  const list = declared.map(({ name, containerPort }) => (name ? `${name} (${containerPort})` : containerPort));
  return {
    ...rated('TargetPort'),
    summary: `port ${port.port} leads to targetPort ${port.targetPort}, but no pod has a ${port.protocol} port of that name${hint}`,
    evidence: [`${shortName(pod)} declares in its ports: ${some(list, 8) || 'no ports'}`],
    next: "correct targetPort, or the container port's name",
    command: retarget(service, port, candidates, pod, facts),
  };
}

/** Declaring a port is optional and proves nothing: only a look into the pod can show a fault. */
function notListening(service: Service, port: ServicePort, pod: Pod, walk: Walk): Cause | undefined {
  const { facts } = walk;
  const { protocol = 'TCP' } = port;
  const target = targetPortIn(pod, port);
  if (target === undefined || protocol === 'SCTP') return undefined;
  const declared = declaredPorts(pod, protocol).map(({ containerPort }) => containerPort);
  const ages = pod.status?.containerStatuses?.map(({ state }) => since(state?.running?.startedAt, facts)) ?? [];
  const rating = rated('TargetPort/closed', Math.min(...ages));
  const leads = `port ${port.port} leads to targetPort ${target}${protocol === 'TCP' ? '' : `/${protocol}`}`;
  const found = {
    ...rating,
    summary: `${leads}, where nothing listens${isFault(rating) ? '' : ' yet'}`,
    next: 'set targetPort to the port that the program listens on',
  } as const;

  const listens = (): undefined => void facts.record(`${shortName(pod)} listens on port ${target}`);
  const sockets = facts.listeningPorts(pod)?.filter((socket) => socket.protocol === protocol);
  if (sockets !== undefined) {
    const open = sockets.filter(({ loopback }) => !loopback).map((socket) => socket.port);
    if (open.includes(target)) return listens();
    if (sockets.some((socket) => socket.port === target))
      return {
        ...found,
        summary: `${leads}, where the program listens only on the loopback address`,
        evidence: [`seen in ${shortName(pod)}`, ...portOrigins(pod, '127.0.0.1', facts)],
        ...changeTemplate(pod, walk, 'make it listen on 0.0.0.0 or [::]'),
      };
    const other = facts.listeningPorts(pod)?.find((socket) => socket.port === target)?.protocol;
    const step = { next: `set the port's protocol to ${other}`, command: editCommand(service) };
    if (other) return { ...found, summary: `${leads}, which listens only on ${other}`, ...step };
    // On the host's network, the sockets are those of the whole node.
    const own = pod.spec.hostNetwork ? open.filter((number) => declared.includes(number)) : open;
    const evidence = [`${shortName(pod)} listens on ${own.length > 0 ? some(own, 8) : `no ${protocol} port`}`];
    const origins = [
      ...own.slice(0, 2).flatMap((number) => portOrigins(pod, number, facts)),
      ...pod.spec.containers.flatMap((container) => borrowedImage({ pod, container, walk }) ?? []),
    ];
    if (own.length > 0 && declared.includes(target))
      return {
        ...found,
        evidence: [...evidence, `it declares the containerPort ${target}`, ...origins],
        ...changeTemplate(
          pod,
          walk,
          'correct containerPort and targetPort, or else the port that the program is told to listen on',
        ),
      };
    if (own.length > 0)
      return { ...found, evidence: [...evidence, ...origins], command: retarget(service, port, own, pod, facts) };
    return {
      ...found,
      evidence,
      next: `make the program listen on port ${target}; its log shows how far it has started`,
      command: commandFor(pod, 'balsactl logs', pod.metadata.name),
    };
  }

  const accepts = protocol === 'TCP' ? facts.acceptsConnection(pod, target) : undefined;
  const isDeclared = declared.includes(target);
  if (accepts) return listens();
  if (accepts === undefined && (isDeclared || declared.length === 0)) return undefined;
  const evidence = [
    ...(accepts === false ? [`${shortName(pod)} refuses a connection to it`] : []),
    `${shortName(pod)} declares: ${some(declared, 8) || 'no ports'}`,
  ];
  const command = retarget(service, port, isDeclared ? [] : declared, pod, facts);
  if (accepts === false && !isDeclared) return { ...found, evidence, command };
  // A forwarded connection goes to the loopback address, and a program may listen on the pod's address alone.
  const doubt = isDeclared ? 'which refuses connections on the loopback address' : 'which the pods do not declare';
  return {
    ...found,
    ...rated('TargetPort/unproven'),
    summary: `${leads}, ${doubt}`,
    evidence,
    next: `if nothing listens there, ${found.next}`,
    command,
  };
}

export function checkTargetPorts(service: Service, pods: readonly Pod[], walk: Walk): Cause[] {
  // Clients of a headless Service connect to whatever port they like.
  if (service.spec.clusterIP === 'None') return [];
  const ready = pods.filter((pod) => isKnownReady(pod, walk.facts));
  const byController = Map.groupBy(ready, (pod) => controllerOf(pod)?.uid ?? pod.metadata.uid);
  const samples = [...byController.values()].slice(0, maxSamples).map(([first]) => first!);
  return (service.spec.ports ?? []).flatMap((port) =>
    pods.some((pod) => targetPortIn(pod, port) !== undefined)
      ? samples.flatMap((pod) => notListening(service, port, pod, walk) ?? [])
      : unknownName(service, port, pods[0]!, walk.facts),
  );
}
