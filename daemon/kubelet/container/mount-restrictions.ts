// Keeps `noexec` and its like on a volume inside the container.
//
// The volume has them on the host, but runc clears them when it binds the volume into a container, unless the
// container's OCI spec names them too. CRI has a field for that, which containerd 2.1 and earlier ignore.
import { ContainersService as Containers } from '../../../proto/generated/containerd/containers.ts';
import type { Mount } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { overrideRuntime } from '../runtime/override-runtime.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { connectUnary } from '../unary-client.ts';
import { parseOciSpec } from './oci-spec.ts';

const timeoutMs = 120_000;

/** The restrictions among a volume's mount options. As for mount(8), a later `exec` takes back a `noexec`. */
export const restrictionsIn = (options: readonly string[] = []): string[] =>
  ['exec', 'suid', 'dev', 'symfollow']
    .filter((right) => options.lastIndexOf(`no${right}`) > options.lastIndexOf(right))
    .map((right) => `no${right}`);

/** containerd reads a container's spec from its record when the container starts, so it can still be changed. */
async function addToSpec(socket: string, id: string, restricted: readonly Mount[]): Promise<void> {
  using containerd = connectUnary(socket, { 'containerd-namespace': 'k8s.io' });
  const stored = (await containerd.call(Containers.get, { id }, timeoutMs)).container?.spec;
  if (stored === undefined) throw new Error('containerd has no spec of the container');

  const spec = parseOciSpec(stored.value);
  for (const { containerPath, mountOptions } of restricted) {
    const mounts = spec.mounts?.filter(({ destination }) => destination === containerPath) ?? [];
    if (mounts.length === 0) throw new Error(`cannot set ${mountOptions}: containerd has no mount at ${containerPath}`);
    for (const mount of mounts) mount.options = [...new Set([...(mount.options ?? []), ...mountOptions])];
  }

  const container = { id, spec: { ...stored, value: Buffer.from(JSON.stringify(spec)) } };
  await containerd.call(Containers.update, { container, updateMask: { paths: ['spec'] } }, timeoutMs);
}

/** Makes containerd honour the `mountOptions` of CRI's mounts. A container that cannot get them is not created. */
export const withMountRestrictions = (runtime: ContainerRuntime, socket: string): ContainerRuntime =>
  overrideRuntime(runtime, {
    async createContainer(sandboxId, config, sandbox) {
      const id = await runtime.createContainer(sandboxId, config, sandbox);
      const restricted = config.mounts.filter(({ mountOptions }) => mountOptions.length > 0);
      try {
        if (restricted.length > 0) await addToSpec(socket, id, restricted);
      } catch (error) {
        await runtime.removeContainer(id);
        throw error;
      }
      return id;
    },
  });
