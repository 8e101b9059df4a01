/** A container's volumes as it sees them: a mount can hide the image's files. */
import { execIn } from '../active/exec.ts';
import { shortName } from '../words.ts';
import type { Doubts, Inspected, Inspection } from './doubt.ts';

function outputOf(command: string[], what: string, { pod, container, walk }: Inspected): string | undefined {
  const runs = pod.status?.containerStatuses?.some(({ name, state }) => name === container.name && state?.running);
  // A command runs in a pod's first container.
  if (!runs || container !== pod.spec.containers[0] || walk.start.kind === 'Namespace') return undefined;
  return walk.facts.quietly(() =>
    walk.facts.attempt({
      what: `${what} of ${shortName(pod)}`,
      run: async (client) => (await execIn(client, pod, command)).stdout,
      outcome: () => undefined,
    }),
  );
}

/** Unlike Docker, Kubernetes does not fill a new volume from the image, so a web server then answers 403 or 404. */
export const emptyWebRoot: Inspection = (inspected) =>
  (inspected.container.volumeMounts ?? []).flatMap(({ name, mountPath }): Doubts => {
    if (inspected.suspicion !== 'will-break' || !/^(\/.*)?\/(www|html|htdocs|public|webapps)\/?$/.test(mountPath))
      return [];
    if (!/^\.\n\.\.\n(lost\+found\n)?$/.test(outputOf(['ls', '-a', mountPath], mountPath, inspected) ?? '')) return [];
    const summary = `volume ${name} is empty, and hides any files that the image has in ${mountPath}`;
    return { weight: 'remarkable', summary, next: 'copy the files into the volume, or mount it at another path' };
  });
