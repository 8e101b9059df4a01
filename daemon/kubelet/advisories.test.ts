// Guards that upstream's kubelet once lacked, or that containerd leaves to its caller. test/advisories/table.ts has the advisory of each.
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import t from 'tap';
import { Image } from '../../proto/generated/cri/runtime/v1/api.ts';
import { pod } from '../apimachinery/testing/objects.ts';
import { containerSecurityContext } from './container/security-context.ts';
import { pullCredentials } from './images/pull-secrets.ts';
import { renderContainerdConfig } from './runtime/containerd/config.ts';
import { AccessControl } from './server/access.ts';
import { createVolumeManager } from './volumes/volume-manager.ts';

const securityOf = (image: Partial<Image>) =>
  containerSecurityContext({
    pod: pod('p'),
    container: { name: 'c' },
    image: Image.fromPartial(image),
    seccompDirectory: '/s/',
  });

t.test("a container without runAsUser gets its image's user", async (t) => {
  t.equal(securityOf({ uid: { value: 1000n } }).runAsUser?.value, 1000n);
  const { runAsUser, runAsUsername } = securityOf({ username: 'www' });
  t.strictSame([runAsUser, runAsUsername], [undefined, 'www']);
});

t.test("the host's energy counters are masked", async (t) => {
  t.ok(securityOf({}).maskedPaths.includes('/sys/devices/virtual/powercap'));
});

t.test('volumes that the kubelet rewrites are read-only for the pod', async (t) => {
  const sources = { configMap: async () => ({}), secret: async () => ({}) };
  const volumes = [
    { name: 'a', configMap: { name: 'a' } },
    { name: 'b', secret: { secretName: 'b' } },
    { name: 'c', downwardAPI: {} },
    { name: 'd', projected: { sources: [] } },
  ];
  const paths = { root: join(t.testdir(), 'kubelet'), podLogs: '' };
  const manager = createVolumeManager(paths, sources as never, { pod() {} }, { name: 'n' });
  const facts = { podIps: [], hostIps: [], nodeAllocatable: {} };
  const mounted = await manager.setUp(pod('p', { volumes }, { uid: 'u' }), facts);
  t.strictSame(
    volumes.map(({ name }) => mounted.get(name)?.readOnly),
    [true, true, true, true],
  );
});

t.test('a malformed pull secret is not quoted', async (t) => {
  for (const key of ['dockerconfigjson', 'dockercfg']) {
    const secret = async () => ({ type: `kubernetes.io/${key}`, data: { [`.${key}`]: btoa('hunter2 {') } });
    const user = pod('p', { imagePullSecrets: [{ name: 's' }] });
    t.strictSame((await pullCredentials(user, 'a.test/x', { secret } as never)).problems, [`s: .${key} is not JSON`]);
  }
});

t.test("no path of the kubelet's port is open without credentials", async (t) => {
  const access = new AccessControl({} as never, 'n');
  for (const url of ['/healthz', '/pods', '/metrics', '/debug/pprof/heap', '/checkpoint/a/b/c', '/made-up'])
    for (const method of ['GET', 'POST'])
      await t.rejects(access.check({ method, url, headers: {}, socket: {} } as IncomingMessage), { code: 401 }, url);
});

t.test('containerd pulls without its transfer service, and each layer in one piece', async (t) => {
  const text = renderContainerdConfig({
    root: '/r',
    state: '/s',
    socket: '/s/containerd.sock',
    sandboxImage: 'pause',
    cniConfDir: '/c',
    cniBinDir: '/b',
    snapshotter: 'overlayfs',
    systemdCgroup: true,
    restrictOomScoreAdj: false,
    registryConfigDirs: [],
    runtimeHandlers: [],
  });
  t.equal(parse(text).plugins['io.containerd.cri.v1.images'].use_local_image_pull, true);
  t.notMatch(text, 'concurrent_layer_fetch_buffer');
});
