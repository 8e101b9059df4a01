// What the events about an image add to the runtime's words: the way out.
import { own } from '../../lib/own-keys.ts';
import { architecture } from '../node/host-facts.ts';
import { registryOf } from './reference.ts';

const otherPlatform = `build it with --platform linux/${architecture()}, or give the pod a nodeSelector for kubernetes.io/arch`;

interface RegistryAdvice {
  readonly plainHttp: string;
  readonly privateCa: string;
}

/** What to write on each node, so that its runtime pulls from such a registry. */
export function registryAdvice(runtimeName: string, registry: string): RegistryAdvice {
  const hostsFile = `/etc/containerd/certs.d/${registry}/hosts.toml on each node`;
  const byRuntime: Readonly<Record<string, RegistryAdvice>> = {
    docker: {
      plainHttp: `add ${registry} to insecure-registries in /etc/docker/daemon.json on each node, and reload Docker`,
      privateCa: `copy its CA to /etc/docker/certs.d/${registry}/ca.crt on each node`,
    },
    'cri-o': {
      plainHttp: `add a [[registry]] with location = "${registry}" and insecure = true to /etc/containers/registries.conf on each node, and reload CRI-O`,
      privateCa: `copy its CA to /etc/containers/certs.d/${registry}/ca.crt on each node`,
    },
  };
  return (
    own(byRuntime, runtimeName) ?? {
      plainHttp: `write [host."http://${registry}"] to ${hostsFile}`,
      privateCa: `name its CA in ${hostsFile}`,
    }
  );
}

/** CRI-O does not take `nginx` for `docker.io/library/nginx` unless it is told to. */
export const shortNameAdvice: readonly [RegExp, string] = [
  /no unqualified-search registries|short name mode is enforcing/,
  'begin the image name with its registry, such as docker.io/, or set unqualified-search-registries = ["docker.io"] in /etc/containers/registries.conf on each node, and reload CRI-O',
];

/** Returns a sentence to append to the error of a look-up of an image, or ''. */
export const inspectAdvice = (error: string): string =>
  shortNameAdvice[0].test(error) ? `. To use this image, ${shortNameAdvice[1]}` : '';

/** Returns a sentence to append to the error of a pull, or ''. `triedLogin`: the pull had credentials. */
export function pullAdvice(image: string, error: string, triedLogin: boolean, runtimeName: string): string {
  const registry = registryOf(image);
  const { plainHttp, privateCa } = registryAdvice(runtimeName, registry);
  const advice: readonly (readonly [RegExp, string])[] = [
    [/HTTP response to HTTPS client/, `To let ${runtimeName} use plain HTTP, ${plainHttp}`],
    [/signed by unknown authority/, `To let ${runtimeName} trust the registry, ${privateCa}`],
    [
      /no match for platform|no matching manifest|no image found in/,
      `The image is for other platforms: ${otherPlatform}`,
    ],
    [
      /401 Unauthorized|403 Forbidden|pull access denied|no basic auth credentials|unauthorized: |authentication required/,
      triedLogin
        ? `Check the image's name, and the login for ${registry}`
        : `No login matches this image: if it is private, imagePullSecrets needs a docker-registry Secret with --docker-server=${registry}`,
    ],
  ];
  const found = advice.find(([pattern]) => pattern.test(error));
  return found === undefined ? inspectAdvice(error) : `. ${found[1]}`;
}

/** The 32-bit architecture that a 64-bit one also runs. */
const narrower: Readonly<Record<string, string>> = { amd64: '386', arm64: 'arm' };

/** Runtimes check the platform only of an image with an index. A mismatch is no error, because the host may emulate it. */
export function architectureWarning(image: string, built: string | undefined): string | undefined {
  if (!built || built === architecture() || built === narrower[architecture()]) return undefined;
  return `Image "${image}" is for ${built}, and this node is ${architecture()}. If it fails with "exec format error", ${otherPlatform}`;
}
