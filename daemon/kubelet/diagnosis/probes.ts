// Diagnoses a failing probe, from the kind of failure and by inspecting the running container.
import { createReadStream } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import type { Container, Pod, Probe } from '../../apimachinery/types/core-v1.ts';
import { ifMissing } from '../../lib/errors.ts';
import { parseSocketTables } from '../../lib/socket-tables.ts';
import { type ProbeFailure, resolvePort } from '../probes/handlers.ts';
import type { ProbeKind } from '../probes/results.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { ContainerFiles, OpenFiles } from './container-files.ts';
import { suggestion } from './diagnosed-error.ts';
import { diagnoseProgram, usualPath } from './program.ts';
import { programsOf, scriptIndex } from './shell-script.ts';

const inspectionTimeoutMs = 5_000;
const maxSocketTableBytes = 256 * 1024;

export interface FailingProbe {
  readonly kind: ProbeKind;
  readonly probe: Probe;
  readonly runtime: ContainerRuntime;
  readonly target: { readonly pod: Pod; readonly container: Container; readonly containerId: string };
}

const handlerOf = (probe: Probe): string =>
  (['exec', 'httpGet', 'tcpSocket', 'grpc'] as const).find((one) => probe[one]) ?? 'exec';

/** The directory of a running container's first process. Undefined if the runtime's processes have other ids here. */
async function processOf({ runtime, target: { containerId } }: FailingProbe): Promise<string | undefined> {
  const pid = await runtime.containerPid(containerId);
  const cgroups = pid ? await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(ifMissing('')) : '';
  return cgroups.includes(containerId) ? `/proc/${pid}` : undefined;
}

async function refused(failing: FailingProbe, field: string, port: number): Promise<Diagnosis> {
  const { probe, target } = failing;
  const found = { reason: 'ConnectionRefused', field: `${field}.port` } as const;
  const host = (probe.httpGet ?? probe.tcpSocket)?.host;
  if (host)
    return {
      ...found,
      field: `${field}.host`,
      finding: `${host} refuses the connection to port ${port}; the probe is sent from the node, and not from the pod`,
      remedy: "remove host, so that the probe goes to the pod's address",
    };
  // A sandbox such as gVisor keeps its sockets to itself.
  const isOwnNetwork = !target.pod.spec.hostNetwork && !target.pod.spec.runtimeClassName;
  const directory = isOwnNetwork ? await processOf(failing) : undefined;
  const remedy = "set the probe's port to the program's";
  if (directory === undefined) return { ...found, finding: `port ${port} refuses the connection`, remedy };
  // The pod chooses how long the tables are. Listening sockets come first.
  const tables = ['tcp', 'tcp6'].map((name) =>
    text(createReadStream(`${directory}/net/${name}`, { end: maxSocketTableBytes })).catch(ifMissing('')),
  );
  const sockets = parseSocketTables((await Promise.all(tables)).join('\n')).filter(
    ({ protocol }) => protocol === 'TCP',
  );
  if (sockets.some((one) => one.port === port && one.loopback))
    return {
      ...found,
      finding: `the program listens on port ${port} only at the loopback address`,
      remedy: 'make the program listen on 0.0.0.0',
    };
  const ports = [...new Set(sockets.map((one) => one.port))].filter((one) => one !== port).sort((a, b) => a - b);
  return ports.length > 0
    ? {
        ...found,
        finding: `nothing listens on port ${port}; the pod listens on ${ports.slice(0, 8).join(', ')}`,
        remedy,
      }
    : {
        ...found,
        finding: `nothing listens on port ${port}, or on any other`,
        remedy: "see in the program's log why it does not listen",
      };
}

/** Looks for the probe's command in the files of the running container. */
export async function inspectProbeCommand(failing: FailingProbe): Promise<Diagnosis | undefined> {
  const { kind, probe, runtime, target } = failing;
  const { pod, container } = target;
  const command = probe.exec?.command ?? [];
  const directory = await processOf(failing);
  const variable = container.env?.findLast(({ name }) => name === 'PATH');
  if (directory === undefined || variable?.valueFrom || variable?.value?.includes('$(')) return undefined;
  const imageConfig = await runtime.imageConfig((await runtime.containerStatus(target.containerId)).imageRef);
  const open = new OpenFiles(AbortSignal.timeout(inspectionTimeoutMs));
  try {
    const files = await ContainerFiles.ofImage(open, [`${directory}/root`]);
    const path = variable?.value ?? imageConfig?.path ?? usualPath;
    const cwd = container.workingDir || imageConfig?.workingDir || '/';
    const inspection = {
      pod,
      container,
      files,
      image: files,
      mounts: [],
      cwd,
      path,
      user: undefined,
      namesInVolume: async () => [],
    };
    const field = `${kind}Probe.exec.command`;
    const words = [command[0] ?? '', ...programsOf(command[scriptIndex(command) ?? -1] ?? '')];
    for (const [at, word] of words.entries()) {
      if (word.includes('$(')) return undefined;
      const found = await diagnoseProgram({ word, written: word, field, isRunByShell: at > 0 }, inspection);
      if (found !== undefined) return { ...found, field };
    }
    return undefined;
  } finally {
    await open.close();
  }
}

function byStatus(field: string, { httpGet }: Probe, status: number): Diagnosis {
  const finding = `GET ${httpGet?.path ?? '/'} is answered with the status ${status}`;
  const found = { field: `${field}.path`, finding };
  if (status === 404 || status === 405)
    return { ...found, reason: 'PathNotFound', remedy: "set the probe's path to one that the program serves" };
  if (status === 401 || status === 403)
    return { ...found, reason: 'LoginRequired', remedy: 'probe a path that needs no login, or use tcpSocket' };
  if (status === 400 || status === 421)
    return {
      field,
      finding,
      reason: 'BadRequest',
      remedy: "set the probe's scheme and Host header to those that the program expects",
    };
  return { field, finding, reason: 'Unhealthy', remedy: unhealthyRemedy };
}

const unhealthyRemedy = 'the program reports that it is unhealthy: look for the cause in its log';

/** The finding has no output of the probe, so that it stays the same while the failure does. */
export async function diagnoseProbe(failing: FailingProbe, failure: ProbeFailure): Promise<Diagnosis> {
  const { kind, probe, target } = failing;
  const field = `${kind}Probe.${handlerOf(probe)}`;
  const port = (probe.httpGet ?? probe.tcpSocket ?? probe.grpc)?.port ?? 0;
  switch (failure.kind) {
    case 'unknown-port': {
      const names = target.container.ports?.flatMap(({ name }) => name ?? []) ?? [];
      return {
        reason: 'UnknownPort',
        field: `${field}.port`,
        finding: `the container has no port named ${port}${suggestion(String(port), names)}`,
        remedy: `name a port ${port} if a Service uses that name too; else use a number, or a name of the container's ports${names.length > 0 ? `: ${names.join(', ')}` : ''}`,
      };
    }
    case 'refused':
      return refused(failing, field, resolvePort(port, target.container));
    case 'timeout':
      return {
        reason: 'Timeout',
        field: `${kind}Probe.timeoutSeconds`,
        finding: `no answer comes within ${probe.timeoutSeconds ?? 1} s`,
        remedy: "raise the probe's timeoutSeconds, or give the container more CPU",
      };
    case 'protocol':
      return {
        reason: 'WrongScheme',
        field: `${field}.scheme`,
        finding: `port ${port} does not answer in ${probe.httpGet?.scheme ?? 'HTTP'}`,
        remedy: "set the probe's scheme and port to the program's, or use tcpSocket",
      };
    case 'status':
      return byStatus(field, probe, failure.code);
    case 'exit':
      return {
        reason: 'Unhealthy',
        field: `${field}.command`,
        finding: `the command ends with exit code ${failure.code}`,
        remedy: unhealthyRemedy,
      };
    case 'not-serving':
      return {
        reason: 'Unhealthy',
        field,
        finding: 'the health service does not answer SERVING',
        remedy: unhealthyRemedy,
      };
    case 'not-run':
      return {
        reason: 'ConnectionFailed',
        field: `${field}.command`,
        finding: 'the runtime cannot run the command',
        remedy: 'probe with a command that is in the image, or use httpGet',
      };
    case 'connection':
      return {
        reason: 'ConnectionFailed',
        field,
        finding: `the connection to port ${port} fails or is cut`,
        remedy: "compare the probe's host, port and scheme with the program's",
      };
  }
}
