// The remedies that events about an image add to the runtime's error.
import type { Diagnosis, DiagnosisReason } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { own } from '../../lib/own-keys.ts';
import { messagePatterns } from '../message-patterns.ts';
import { architecture } from '../node/host-facts.ts';
import { registryOf } from './reference.ts';

export const otherPlatform = `build it with --platform linux/${architecture()}, or give the pod a nodeSelector for kubernetes.io/arch`;

interface RegistryAdvice {
  readonly plainHttp: string;
  readonly privateCa: string;
}

/** Returns the configuration to write on each node, so that its runtime pulls from such a registry. */
function registryAdvice(runtimeName: string, registry: string): RegistryAdvice {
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
const shortNameAdvice: readonly [RegExp, string] = [
  messagePatterns.pull.shortName,
  'begin the image name with its registry, such as docker.io/, or set unqualified-search-registries = ["docker.io"] in /etc/containers/registries.conf on each node, and reload CRI-O',
];

/** Returns a sentence to append to the error of a look-up of an image, or ''. */
export const inspectAdvice = (error: string): string =>
  shortNameAdvice[0].test(error) ? `. To use this image, ${shortNameAdvice[1]}` : '';

export interface PullAttempt {
  readonly image: string;
  /** The runtime's message. */
  readonly error: string;
  /** The pull had credentials. */
  readonly triedLogin: boolean;
  readonly runtimeName: string;
}

type Hint = Omit<Diagnosis, 'field'>;

/** The first match counts. */
function pullHints({
  image,
  triedLogin,
  runtimeName,
}: PullAttempt): readonly (readonly [RegExp, DiagnosisReason, string, string])[] {
  const registry = registryOf(image);
  const { plainHttp, privateCa } = registryAdvice(runtimeName, registry);
  const login = triedLogin
    ? `check the image's name, and the login for ${registry}`
    : `check the image's name; if it is private, imagePullSecrets needs a docker-registry Secret with --docker-server=${registry}`;
  return [
    [
      shortNameAdvice[0],
      'InvalidImageName',
      `${runtimeName} takes no image name without a registry`,
      shortNameAdvice[1],
    ],
    [
      messagePatterns.pull.diskFull,
      'ImageDiskFull',
      "the node's disk is full",
      "free space on the file system that has the node's images",
    ],
    [
      messagePatterns.pull.blockedRedirect,
      'RegistryNotTrusted',
      `containerd refuses to follow ${registry} to plain HTTP, or to an address outside the registry's kind of network`,
      "correct the URLs that the registry gives for its login and its storage; or, if you trust all registries of your pods, set enforce_local_pull_destination_policy = false in containerd's configuration on each node",
    ],
    [messagePatterns.pull.plainHttp, 'RegistryNotTrusted', `the registry ${registry} speaks plain HTTP`, plainHttp],
    [
      messagePatterns.pull.untrusted,
      'RegistryNotTrusted',
      `the node does not trust the certificate of ${registry}`,
      `give the registry a valid certificate, or ${privateCa}`,
    ],
    [messagePatterns.pull.otherPlatform, 'WrongArchitecture', 'the image is for other platforms', otherPlatform],
    [
      messagePatterns.pull.rateLimited,
      'PullRateLimited',
      `${registry} limits the node's pulls`,
      'log in to the registry with imagePullSecrets, or use a mirror',
    ],
    [
      messagePatterns.pull.denied,
      'PullDenied',
      `${registry} refuses the pull${triedLogin ? '' : ', and no login matches this image'}`,
      login,
    ],
    [
      messagePatterns.pull.notFound,
      'ImageNotFound',
      `${registry} has no such image`,
      "correct the image's name or tag, or push the image",
    ],
    [
      messagePatterns.pull.unreachable,
      'RegistryUnreachable',
      `the node cannot reach the registry ${registry}`,
      "check the registry's name, and that the node can reach it",
    ],
  ];
}

/** The runtime's error without the names that the image's author has chosen. */
function runtimeWordsOf({ error, image }: PullAttempt): string {
  // The system call's error comes last, after the file's name.
  if (messagePatterns.pull.unpacking.test(error)) return messagePatterns.pull.endsWithFullDisk.exec(error)?.[0] ?? '';
  return error.replaceAll(`${image}"`, '"');
}

/** Explains a failed pull. `byCode` is the reason according to the status code, which the error text may only refine. */
export function pullHint(attempt: PullAttempt, byCode?: DiagnosisReason): Hint {
  const hints = pullHints(attempt);
  const words = runtimeWordsOf(attempt);
  const possible =
    byCode === undefined ? hints : hints.filter(([, reason]) => reason === byCode || reason === 'WrongArchitecture');
  const [
    ,
    reason = 'PullFailed',
    finding = 'the pull fails',
    remedy = 'name an image that this node can pull, or load it with balsactl image import',
  ] = possible.find(([pattern]) => pattern.test(words)) ?? hints.find(([, reason]) => reason === byCode) ?? [];
  return { reason, finding, remedy };
}

/** The 32-bit architecture that a 64-bit one also runs. */
const narrower: Readonly<Record<string, string>> = { amd64: '386', arm64: 'arm' };

export const isForeign = (built: string | undefined): boolean =>
  Boolean(built) && built !== architecture() && built !== narrower[architecture()];

/** Runtimes check the platform only of an image with an index. A mismatch is no error, because the host may emulate it. */
export function architectureWarning(image: string, built: string | undefined): string | undefined {
  if (!isForeign(built)) return undefined;
  return `Image "${image}" is for ${built}, and this node is ${architecture()}. If it fails with "exec format error", ${otherPlatform}`;
}
