// What the events about an image add to the runtime's words: the way out.
import { architecture } from '../node/host-facts.ts';
import { registryOf } from './reference.ts';

const otherPlatform = `build it with --platform linux/${architecture()}, or give the pod a nodeSelector for kubernetes.io/arch`;

/** Returns a sentence to append to the error of a pull, or ''. `triedLogin`: the pull had credentials. */
export function pullAdvice(image: string, error: string, triedLogin: boolean): string {
  const registry = registryOf(image);
  const hostsFile = `/etc/containerd/certs.d/${registry}/hosts.toml on each node`;
  const advice: readonly (readonly [RegExp, string])[] = [
    [
      /HTTP response to HTTPS client/,
      `To let containerd use plain HTTP, write [host."http://${registry}"] to ${hostsFile}`,
    ],
    [/signed by unknown authority/, `To let containerd trust the registry, name its CA in ${hostsFile}`],
    [/no match for platform/, `The image is for other platforms: ${otherPlatform}`],
    [
      /401 Unauthorized|403 Forbidden|pull access denied/,
      triedLogin
        ? `Check the image's name, and the login for ${registry}`
        : `No login matches this image: if it is private, imagePullSecrets needs a docker-registry Secret with --docker-server=${registry}`,
    ],
  ];
  const found = advice.find(([pattern]) => pattern.test(error));
  return found === undefined ? '' : `. ${found[1]}`;
}

/** The 32-bit architecture that a 64-bit one also runs. */
const narrower: Readonly<Record<string, string>> = { amd64: '386', arm64: 'arm' };

/** Runtimes check the platform only of an image with an index. A mismatch is no error, because the host may emulate it. */
export function architectureWarning(image: string, built: string | undefined): string | undefined {
  if (!built || built === architecture() || built === narrower[architecture()]) return undefined;
  return `Image "${image}" is for ${built}, and this node is ${architecture()}. If it fails with "exec format error", ${otherPlatform}`;
}
