import type { Container, ContainerRestartRule, PodSpec } from './types/core-v1.ts';

/** The first of a container's rules that means an exit code. */
function restartRule(container: Container, exitCode: number): ContainerRestartRule | undefined {
  return container.restartPolicyRules?.find(({ exitCodes }) => {
    const listed = exitCodes?.values?.includes(exitCode) ?? false;
    return exitCodes?.operator === 'NotIn' ? !listed : listed;
  });
}

const all = 'RestartAllContainers';

/** Whether the end of a container with `exitCode` has all containers of its pod run again, from the first init container on. */
export const restartsAll = (container: Container, exitCode: number): boolean =>
  restartRule(container, exitCode)?.action === all;

/** Whether the end of any container may have all of them run again. */
export const mayRestartAll = ({ containers, initContainers = [] }: PodSpec): boolean =>
  [...initContainers, ...containers].some(({ restartPolicyRules }) =>
    restartPolicyRules?.some(({ action }) => action === all),
  );

/** Whether a container that ended with `exitCode` may run again: its rules say so, else its own policy, else that of its pod. */
export function mayRestart(container: Container, spec: PodSpec, exitCode: number): boolean {
  if (restartRule(container, exitCode) !== undefined) return true;
  const policy = container.restartPolicy ?? spec.restartPolicy ?? 'Always';
  return policy === 'Always' || (policy === 'OnFailure' && exitCode !== 0);
}
