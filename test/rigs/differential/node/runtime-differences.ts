import type { Case } from './cases.ts';

/** A pod that the real kubelet cannot take as far on this runtime as on containerd. */
interface RuntimeDifference {
  readonly runtime: string;
  readonly pod: string;
  readonly why: string;
  adapt(one: Case): Case;
}

const table: readonly RuntimeDifference[] = [
  {
    runtime: 'cri-o',
    pod: 'exits',
    why: 'a missing command fails the creation of the container, which is retried even with restartPolicy Never',
    adapt: (one) => ({
      ...one,
      until: ['message=Completed', 'logs=Error', 'no-command=CreateContainerError', 'long-message=Completed'],
    }),
  },
  {
    runtime: 'cri-o',
    pod: 'security',
    why: "pinns sets sysctls through the node's /proc/sys, of which the lab lets only net/ be written",
    adapt(one) {
      const { securityContext } = one.pod.spec;
      const sysctls = securityContext!.sysctls!.filter(({ name }) => name.startsWith('net'));
      return {
        ...one,
        pod: { ...one.pod, spec: { ...one.pod.spec, securityContext: { ...securityContext, sysctls } } },
      };
    },
  },
  {
    runtime: 'docker',
    pod: 'resources-burstable',
    why: "Docker's handler runc cannot be given the lab's runc, which needs no CAP_SYS_RESOURCE",
    adapt(one) {
      const { runtimeClassName: _, overhead: __, ...spec } = one.pod.spec;
      return { ...one, pod: { ...one.pod, spec } };
    },
  },
];

/** Returns the case as both kubelets get it on `runtime`. */
export const adaptedTo = (runtime: string, one: Case): Case =>
  table.find((row) => row.runtime === runtime && row.pod === one.name)?.adapt(one) ?? one;
