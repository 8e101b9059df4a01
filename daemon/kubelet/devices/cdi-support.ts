import { RuntimeServiceService } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { isOlder } from '../../lib/is-older.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { traitsOf } from '../runtime/runtime-traits.ts';
import { connectUnary } from '../unary-client.ts';

const statusTimeoutMs = 10_000;

async function containerdEnablesCdi(socket: string): Promise<boolean> {
  using client = connectUnary(`unix://${socket}`);
  const { info } = await client.call(RuntimeServiceService.status, { verbose: true }, statusTimeoutMs);
  return JSON.parse(info['config'] ?? '{}').enableCDI !== false;
}

/** Why the runtime would start a container without its CDI devices; undefined if it would not. */
export async function cdiProblem(
  runtime: Pick<ContainerRuntime, 'version'>,
  socket: string,
): Promise<string | undefined> {
  const { runtimeName, runtimeVersion } = await runtime.version();
  const minimum = traitsOf(runtimeName).cdiSince;
  if (minimum === undefined) return `the runtime ${runtimeName} is not known to support CDI; use containerd or CRI-O`;
  if (isOlder(runtimeVersion, minimum))
    return `${runtimeName} ${runtimeVersion} does not support CDI; upgrade it to ${minimum} or newer`;
  if (runtimeName === 'containerd' && !(await containerdEnablesCdi(socket)))
    return 'CDI is turned off in containerd; set enable_cdi = true in its configuration';
  return undefined;
}
