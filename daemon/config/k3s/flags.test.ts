import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import t from 'tap';
import { addConfigOptions, loadConfig } from '../config.ts';
import { k3sAdvice } from './advice.ts';
import { agentFlags, k3sFlags, serverFlags } from './flags.ts';
import { translateK3sArguments } from './translate.ts';

/** The flags of k3s's pkg/cli/cmds, with the hidden ones and those that it has dropped. */
const ofAgents = `airgap-extra-registry alsologtostderr apiserver-lb-policy bind-address cluster-secret config container-runtime-endpoint data-dir debug
  default-runtime disable-apiserver-lb disable-default-registry-endpoint disable-selinux docker enable-pprof flannel-cni-conf
  flannel-conf flannel-iface image-credential-provider-bin-dir image-credential-provider-config image-service-endpoint kube-proxy-arg
  kubelet-arg lb-server-port log no-flannel node-external-dns node-external-ip node-internal-dns node-ip node-label node-name node-taint
  nonroot-devices pause-image prefer-bundled-bin private-registry protect-kernel-defaults resolv-conf rootless selinux server
  snapshotter token token-file v vmodule vpn-auth vpn-auth-file with-node-id`;
const ofServers = `advertise-address advertise-port agent-token agent-token-file apiserver-bind-address apiserver-port cluster-cidr
  cluster-dns cluster-domain cluster-init cluster-reset cluster-reset-restore-path datastore-cafile datastore-certfile
  datastore-endpoint datastore-keyfile default-local-storage-path disable disable-agent disable-apiserver disable-cloud-controller
  disable-controller-manager disable-etcd disable-helm-controller disable-kube-proxy disable-network-policy disable-scheduler
  egress-selector-mode embedded-registry etcd-arg etcd-disable-snapshots etcd-expose-metrics etcd-s3 etcd-s3-access-key etcd-s3-bucket
  etcd-s3-bucket-lookup-type etcd-s3-config-secret etcd-s3-endpoint etcd-s3-endpoint-ca etcd-s3-folder etcd-s3-insecure etcd-s3-proxy
  etcd-s3-region etcd-s3-retention etcd-s3-secret-key etcd-s3-session-token etcd-s3-skip-ssl-verify etcd-s3-timeout
  etcd-snapshot-compress etcd-snapshot-dir etcd-snapshot-name etcd-snapshot-reconcile-interval etcd-snapshot-restrictions
  etcd-snapshot-retention
  etcd-snapshot-schedule-cron flannel-backend flannel-external-ip flannel-ipv6-masq helm-controller-arg helm-job-image https-listen-port
  kine-tls kube-apiserver-arg kube-cloud-controller-arg kube-cloud-controller-manager-arg kube-controller-arg
  kube-controller-manager-arg kube-scheduler-arg no-deploy node-registration-restrictions secrets-encryption secrets-encryption-provider service-cidr
  service-node-port-range servicelb-blocked-ports servicelb-namespace supervisor-metrics supervisor-port system-default-registry tls-san tls-san-security
  write-kubeconfig write-kubeconfig-group write-kubeconfig-mode write-kubeconfig-name`;

function errorOf(...args: string[]): string {
  const written: string[] = [];
  const command = new Command().exitOverride().configureOutput({ writeErr: (text) => written.push(text) });
  try {
    addConfigOptions(command).parse(args, { from: 'user' });
  } catch {
    return written.join('');
  }
  return 'accepted';
}

t.test('the table has every flag of k3s', async (t) => {
  t.same(Object.keys(agentFlags).sort(), ofAgents.split(/\s+/));
  t.same(Object.keys(serverFlags).sort(), ofServers.split(/\s+/));
});

t.test('a flag that the table settles alone sets an option or gets a note', async (t) => {
  const silent = [...k3sFlags].filter(([name, { kind, use, needless, unless }]) => {
    const { flags, notes } = translateK3sArguments(['server', `--${name}=${kind === 'switch' ? !unless : 7}`]);
    return use === undefined && needless === undefined && flags.length + notes.length === 0;
  });
  t.same(silent, []);
});

t.test('the advice names options that exist, and the manual has every flag', async (t) => {
  const manual = readFileSync(new URL('../../../docs/reference/k3s.md', import.meta.url), 'utf8');
  const help = addConfigOptions(new Command()).helpInformation();
  const names = [...k3sFlags.keys()];
  const advised = names.map(k3sAdvice).filter((advice) => !/balsactl|balsad --/.test(advice));
  t.same(
    advised.flatMap((advice) => advice.match(/--[\w-]+/g) ?? []).filter((flag) => !help.includes(`${flag} `)),
    [],
  );
  const isListed = (name: string) =>
    [name, name.replace(/^(etcd-s3|image-credential-provider)-.*/, '$1-*')].some((key) =>
      manual.includes(`\`${key}\``),
    );
  t.same(
    names.filter((name) => !isListed(name)),
    [],
  );
});

t.test("among Balsa's own flags and keys, one of k3s is refused with the way out", async (t) => {
  t.match(
    errorOf('--default-local-storage-path', '/mnt'),
    /unknown option .* default StorageClass.*\n.*server or agent/,
  );
  t.notMatch(errorOf('--etcd-s3-secret-key=hunter2'), 'hunter2');
  t.match(errorOf('--node-nme=a'), /^error: unknown option '--node-nme=a'\n/);
  const fileWith = (key: string) => ({ config: join(t.testdir({ file: `${key}: 10.42.0.0/16\n` }), 'file') });
  t.throws(() => loadConfig(fileWith('clusterCidr'), {}), { message: /:1: unknown option .* use --pod-cidr$/ });
  t.throws(() => loadConfig(fileWith('cluster-cidr'), {}), { message: /use --pod-cidr\nhint: .* --k3s-config$/ });
  t.throws(() => loadConfig({ disable: 'servicelb' }, {}), /k3s's name for load-balancer/);
});

t.test('blocked ports stop the start, because Services would take them', async (t) => {
  const { notes } = translateK3sArguments(['server', '--servicelb-blocked-ports=22/TCP']);
  t.match(notes, [{ reason: /ValidatingAdmissionPolicy/, isVital: true }]);
});
