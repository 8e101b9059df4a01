import t from 'tap';
import { inspectAdvice, pullHint } from './image-advice.ts';

t.test('a short name that CRI-O refuses is told the setting', async (t) => {
  const unknown = 'short-name "nginx:1" did not resolve to an alias and no unqualified-search registries are defined';
  const ambiguous = 'short name mode is enforcing, but image name nginx:1 returns ambiguous list';
  t.match(inspectAdvice(unknown), 'unqualified-search-registries = ["docker.io"]');
  t.match(
    pullHint({ image: 'nginx:1', error: ambiguous, triedLogin: false, runtimeName: 'cri-o' }).remedy,
    'unqualified-search-registries = ["docker.io"]',
  );
  t.equal(inspectAdvice('connection refused'), '');
});

/** In the words of containerd, CRI-O and Docker. */
const wordings = {
  ImageNotFound: [
    'failed to resolve reference "r.test/app:1": r.test/app:1: not found',
    'initializing source docker://r.test/app:1: reading manifest 1 in r.test/app: manifest unknown',
    'Error response from daemon: manifest for r.test/app:1 not found: manifest unknown: manifest unknown',
  ],
  PullDenied: [
    'failed to resolve reference "r.test/app:1": pull access denied, repository does not exist or may require authorization',
    'reading manifest 1 in r.test/app: requested access to the resource is denied',
    'Error response from daemon: Head "https://r.test/v2/app/manifests/1": no basic auth credentials',
  ],
  PullRateLimited: [
    'unexpected status code https://r.test/v2/app/manifests/1: 429 Too Many Requests',
    'reading manifest 1 in r.test/app: toomanyrequests: You have reached your pull rate limit',
    'Error response from daemon: toomanyrequests: You have reached your pull rate limit',
  ],
  RegistryUnreachable: [
    'failed to do request: Head "https://r.test/v2/app/manifests/1": dial tcp: lookup r.test: no such host',
    'pinging container registry r.test: Get "https://r.test/v2/": dial tcp 192.0.2.1:443: connect: connection refused',
    'Error response from daemon: Get "https://r.test/v2/": net/http: request canceled (Client.Timeout exceeded)',
  ],
  RegistryNotTrusted: [
    'failed to do request: Head "https://r.test/v2/app/manifests/1": x509: certificate signed by unknown authority',
    'pinging container registry r.test: Get "https://r.test/v2/": http: server gave HTTP response to HTTPS client',
    'Error response from daemon: Get "https://r.test/v2/": tls: failed to verify certificate: x509: certificate has expired',
  ],
  WrongArchitecture: [
    'no match for platform in manifest: not found',
    'choosing image instance: no image found in image index for architecture "amd64", variant "", OS "linux"',
    'no matching manifest for linux/amd64 in the manifest list entries',
  ],
  PullFailed: ['something new'],
};

t.test("a failed pull has one reason in each runtime's words, and its code counts first", async (t) => {
  const reasonOf = (error, code?) =>
    pullHint({ image: 'r.test/app:1', error, triedLogin: false, runtimeName: 'x' }, code).reason;
  for (const [reason, errors] of Object.entries(wordings))
    for (const error of errors) t.equal(reasonOf(error), reason, error);
  t.equal(reasonOf('something new', 'ImageNotFound'), 'ImageNotFound');
  t.equal(reasonOf('r.test/timeout:1', 'ImageNotFound'), 'ImageNotFound');
  t.equal(reasonOf(wordings.WrongArchitecture[0], 'ImageNotFound'), 'WrongArchitecture');
});

t.test('the names of an image and of its files choose no advice', async (t) => {
  const reasonFor = (error: string) =>
    pullHint({ image: 'toomanyrequests:1', error, triedLogin: false, runtimeName: 'containerd' }).reason;
  const unpacking = 'failed to extract layer sha256:1: mkdir';
  for (const file of ['HTTP response to HTTPS client', 'x509: ', 'no space left on device'])
    t.equal(reasonFor(`${unpacking} /${file}: not a directory`), 'PullFailed', file);
  t.equal(reasonFor(`${unpacking} /a: no space left on device: unknown`), 'ImageDiskFull');
  t.equal(reasonFor('failed to pull "docker.io/library/toomanyrequests:1": dial tcp'), 'RegistryUnreachable');
});

t.test('a redirect that containerd blocks is no outage of the registry', async (t) => {
  for (const refusal of [
    'dial tcp 10.0.0.1:80: callscreen: blocked 10.0.0.1 port 80 (private): class not permitted',
    'callscreen: blocked http://s3.test/x: scheme not permitted',
  ]) {
    const error = `failed to do request: destination policy: Head "http://s3.test/x": ${refusal}`;
    t.match(pullHint({ image: 'r.test/app:1', error, triedLogin: false, runtimeName: 'containerd' }), {
      reason: 'RegistryNotTrusted',
      remedy: /enforce_local_pull_destination_policy/,
    });
  }
});
