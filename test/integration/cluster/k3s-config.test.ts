// Two servers and an agent that are given the files of k3s. The first is installed, and then k3s-uninstall.sh has its way.

import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cpSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadConfig } from '../../../daemon/config/config.ts';
import { write } from '../../harness/files.ts';
import { onOwnHost } from '../../harness/own-host.ts';
import { createTestNodes, requireRoot, type TestNode } from '../../harness/test-node.ts';

requireRoot();

const balsactl = join(import.meta.dirname, '../../../dist/balsactl.js');
const token = randomBytes(24).toString('hex');
const files = {
  'config.yaml': `cluster-init: true
token: ${token}
write-kubeconfig: /etc/rancher/k3s/k3s.yaml
write-kubeconfig-mode: 0644
default-local-storage-path: /var/lib/volumes
etcd-snapshot-retention: 9
enable-pprof: true
kubelet-arg: config=/etc/rancher/k3s/kubelet.yaml`,
  'config.yaml.d/psa.yaml': 'kube-apiserver-arg+: admission-control-config-file=/etc/rancher/k3s/admission.yaml',
  'kubelet.yaml': 'kind: KubeletConfiguration\nmaxPods: 77',
  'admission.yaml': `apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins: [{ name: PodSecurity, path: psa.yaml }]`,
  'psa.yaml': `apiVersion: pod-security.admission.config.k8s.io/v1
kind: PodSecurityConfiguration
defaults: { enforce: restricted }`,
};

if (onOwnHost(t, import.meta.url, 600_000)) {
  const [first, second, agent] = createTestNodes(t, 3) as [TestNode, TestNode, TestNode];
  const get = (path: string, ...what: string[]) => first.kubectl(['get', ...what, '-o', `jsonpath={${path}}`]);

  await t.test('the installer names what it does not honour, and copies what the service needs', async (t) => {
    for (const [name, text] of Object.entries(files)) write(`/etc/rancher/k3s/${name}`, text);
    const args = [balsactl, 'install', '--root=/var/lib/image', 'server', '--disable', 'traefik'];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    t.equal(status, 0, stderr);
    t.match(stderr, 'config.yaml:7: enable-pprof: not honoured: balsad is not a Go program');
    t.notMatch(stderr, token);
    t.match(
      readFileSync('/var/lib/image/etc/default/balsad', 'utf8'),
      /^BALSA_K3S_CONFIG=\/etc\/balsa\/k3s\/config.yaml$/m,
    );
    cpSync('/var/lib/image/etc/balsa', '/etc/balsa', { recursive: true });
    rmSync('/etc/rancher/k3s', { recursive: true });
  });

  await t.test('they form a cluster with one token', async (t) => {
    const url = `https://${first.namespace.address}:6443`;
    write(
      '/var/lib/second.yaml',
      `server: ${url}\ntoken: ${token}\ncluster-init: true\nwrite-kubeconfig: /etc/rancher/k3s/old.yaml`,
    );
    write('/etc/rancher/k3s/old.yaml', 'of k3s');
    await Promise.all([
      first.start(180_000, ['--k3s-config=/etc/balsa/k3s/config.yaml']),
      second.start(180_000, ['--k3s-config=/var/lib/second.yaml']),
      agent.start(180_000, ['agent', '--server', url, '--token', `K10${'0'.repeat(64)}::server:${token}`]),
    ]);
    t.equal((await get('.items[*].spec.podCIDR', 'nodes')).match(/10\.42\./g)?.length, 3);
    const { members } = JSON.parse((await first.balsactl('status', '-o', 'json')).stdout);
    t.same(members.map(({ name }) => name).sort(), [first.name, second.name].sort());
    for (const node of [first, second, agent]) t.notMatch(readFileSync(node.log, 'utf8'), token);
  });

  await t.test('the keys are in effect', async (t) => {
    t.equal(await get('.status.capacity.pods', 'node', first.name), '77');
    t.equal(await get('.parameters.path', 'storageclass', 'local-path'), '/var/lib/volumes/balsa');
    t.equal(await get('.data.keep', '-n', 'kube-system', 'configmap', 'balsa-snapshot-schedule'), '9');
    t.equal(await get('.items[*].metadata.name', 'ingressclasses'), '');
    t.match((await first.tryKubectl(['run', 'a', '--image=a', '--dry-run=server'])).stderr, /violates PodSecurity/);
    t.match(readFileSync(first.log, 'utf8'), 'enable-pprof: not honoured');
    t.match((await first.balsactl('status')).stdout, /k3s-config +running +0 +not honoured: .*enable-pprof/);
    t.equal(statSync('/etc/rancher/k3s/k3s.yaml').mode & 0o777, 0o644);
    const kubeconfig = ['--kubeconfig=/etc/rancher/k3s/k3s.yaml', '--context=default'];
    t.equal(await first.kubectl([...kubeconfig, 'get', '--raw=/livez']), 'ok');
    t.equal(readFileSync('/etc/rancher/k3s/old.yaml', 'utf8'), 'of k3s');
    t.equal(
      loadConfig({ dataDir: first.dataDir }, {}).serviceCidr,
      '10.43.0.0/16',
      'also for a start without the file',
    );
  });
}
