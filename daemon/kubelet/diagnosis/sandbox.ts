// Why the runtime has refused a pod's sandbox.
import { existsSync } from 'node:fs';
import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import { dottedSysctl } from '../container/sandbox-config.ts';
import { messagePatterns } from '../message-patterns.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { suggestion } from './diagnosed-error.ts';
import { tinyMemoryLimit } from './memory-limit.ts';

async function missingHandler(runtime: ContainerRuntime, handler: string): Promise<Diagnosis | undefined> {
  // The failure itself is reported, whether or not the runtime answers this.
  const handlers = handler === '' ? undefined : await runtime.handlerNames().catch(() => undefined);
  if (handlers === undefined || handlers.includes(handler)) return undefined;
  return {
    reason: 'RuntimeHandlerNotFound',
    field: 'spec.runtimeClassName',
    finding: `the node's container runtime has no handler ${handler}, only ${handlers.join(', ')}${suggestion(handler, handlers)}`,
    remedy: 'install that runtime on the node, or remove runtimeClassName',
  };
}

/** Finds a sysctl that the kernel lacks, or that the error names. */
function badSysctl({ spec }: Pod, error: string): Diagnosis | undefined {
  for (const [index, { name, value }] of (spec.securityContext?.sysctls ?? []).entries()) {
    const path = dottedSysctl(name).replace(/[./]/g, (separator) => (separator === '.' ? '/' : '.'));
    const isUnknown = !/^net\/\w+\/(conf|neigh)\//.test(path) && !existsSync(`/proc/sys/${path}`);
    if (!isUnknown && !error.includes(path) && !error.includes(dottedSysctl(name))) continue;
    return {
      reason: 'InvalidSysctl',
      field: `spec.securityContext.sysctls[${index}].${isUnknown ? 'name' : 'value'}`,
      finding: isUnknown ? `the node's kernel has no sysctl ${name}` : `the sysctl ${name} cannot be set to ${value}`,
      remedy: 'correct or remove that sysctl',
    };
  }
  return undefined;
}

const { podRangeFull } = messagePatterns.runtime;

/** The error can quote the pod's spec, such as the name of its seccomp profile. */
const fullRange = ({ spec }: Pod, error: string): Diagnosis | undefined =>
  podRangeFull.test(error) && !podRangeFull.test(JSON.stringify(spec))
    ? {
        reason: 'PodRangeFull',
        field: 'spec.nodeName',
        finding: "the node's pod range is used up",
        remedy: "move pods to other nodes, and lower this node's --max-pods to the number of addresses in its range",
      }
    : undefined;

/** The sandbox shares the pod's cgroup, which has a limit if all containers have one. */
function tinyPodLimit(pod: Pod): Diagnosis | undefined {
  const limits = pod.spec.containers.map((one, at) => tinyMemoryLimit(pod, one, `spec.containers[${at}].`));
  return limits.includes(undefined) ? undefined : limits[0];
}

export async function diagnoseSandbox(
  runtime: ContainerRuntime,
  pod: Pod,
  handler: string,
  error: unknown,
): Promise<Diagnosis | undefined> {
  const text = errorMessage(error);
  return (await missingHandler(runtime, handler)) ?? fullRange(pod, text) ?? badSysctl(pod, text) ?? tinyPodLimit(pod);
}
