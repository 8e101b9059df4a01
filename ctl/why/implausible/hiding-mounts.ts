/** A container's volumes as it sees them: a mount can hide the image's files, and an image's VOLUME can hide a mount. */
import { posix } from 'node:path';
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
    if (inspected.suspicion !== 'warning' || !/^(\/.*)?\/(www|html|htdocs|public|webapps)\/?$/.test(mountPath))
      return [];
    if (!/^\.\n\.\.\n(lost\+found\n)?$/.test(outputOf(['ls', '-a', mountPath], mountPath, inspected) ?? '')) return [];
    const summary = `volume ${name} is empty, and hides any files that the image has in ${mountPath}`;
    return { weight: 'remarkable', summary, next: 'copy the files into the volume, or mount it at another path' };
  });

/** The runtime mounts a temporary directory at an image's VOLUME, also below the mountPath of a claim. */
export const imageVolumes: Inspection = (inspected) => {
  const { pod, container } = inspected;
  const { volumeMounts: mounts = [] } = container;
  const claimed = mounts.filter(({ name }) =>
    pod.spec.volumes?.some((one) => one.name === name && one.persistentVolumeClaim),
  );
  const table = claimed.length > 0 ? outputOf(['cat', '/proc/self/mountinfo'], 'the mounts', inspected) : '';
  const declared = mounts.map(({ mountPath }) => posix.resolve('/', mountPath));
  return (table ?? '').split('\n').flatMap((line): Doubts => {
    const [, , , root = '', path = ''] = line.split(' ');
    const claim = claimed.find(({ mountPath }) => path.startsWith(`${posix.resolve('/', mountPath)}/`));
    // containerd, CRI-O and Docker each keep such a directory below one named volumes or mounts.
    if (claim === undefined || declared.includes(path) || !/\/(volumes|mounts)\/[\da-f]{32}/.test(root)) return [];
    return {
      weight: 'odd',
      summary: `what container ${container.name} writes to ${path} is lost with the container: its image has a VOLUME there, which covers that part of volume ${claim.name}`,
      next: `save the files first, since any restart loses them; then set the mountPath ${claim.mountPath} to ${path}`,
      object: null,
    };
  });
};
