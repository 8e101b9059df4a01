import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { configFromArguments } from '../../config/config.ts';
import { kubeletSettings } from '../../config/kubelet-settings.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { forbiddenSysctl } from './sysctls.ts';

t.test('only safe settings of the kernel, unless the node allows more', async (t) => {
  const podWithSysctls = (...names: string[]) =>
    pod('p', { securityContext: { sysctls: names.map((name) => ({ name, value: '1' })) } });
  const refusal = (name: string, index: number) => ({
    reason: 'SysctlForbidden',
    message: `forbidden sysctl: "${name}" not allowlisted`,
    diagnosis: { reason: 'Rejected', field: `spec.securityContext.sysctls[${index}].name` },
  });
  t.equal(forbiddenSysctl(podWithSysctls('net.ipv4.tcp_syncookies', 'kernel/shm_rmid_forced'), []), undefined);
  t.match(
    forbiddenSysctl(podWithSysctls('net.ipv4.tcp_syncookies', 'net.core.somaxconn'), []),
    refusal('net.core.somaxconn', 1),
  );
  t.notOk(forbiddenSysctl(podWithSysctls('net.ipv4.tcp_slow_start_after_idle', 'net.ipv4.tcp_notsent_lowat'), []));
  t.equal(forbiddenSysctl(podWithSysctls('net.core.somaxconn'), ['net.core.*']), undefined);
  t.match(forbiddenSysctl(podWithSysctls('kernel.msgmax'), ['net.core.*', 'kernel.msg']), refusal('kernel.msgmax', 0));
});

t.test("no rule lets a pod change the node's own settings", async (t) => {
  const messageFor = (name: string, spec: object = {}) =>
    forbiddenSysctl(pod('p', { ...spec, securityContext: { sysctls: [{ name, value: '1' }] } }), ['*'])?.message;
  t.match(messageFor('kernel.core_pattern'), /is not known to be namespaced$/);
  t.match(messageFor('net/ipv4/tcp_syncookies', { hostNetwork: true }), /not allowed with host Net enabled$/);
  t.match(messageFor('kernel.shm_rmid_forced', { hostIPC: true }), /not allowed with host IPC enabled$/);
  t.match(messageFor('user.max_user_namespaces'), /not allowed with host User enabled$/);
  t.equal(messageFor('kernel.msgmax', { hostNetwork: true }), undefined);
  t.equal(messageFor('net.core.somaxconn', { hostIPC: true }), undefined);
});

t.test("a pod gets the node's default sysctls, except those that it sets or shares with the host", async (t) => {
  const settingsFor = (sysctls: string) =>
    kubeletSettings(configFromArguments(['--node-ip=192.0.2.1', `--default-pod-sysctls=${sysctls}`]));
  const settings = settingsFor('net/ipv4/tcp_syncookies=1,kernel.msgmax=2,user.max_user_namespaces=3');
  const node = await startHollowNode(t, {}, { settings });
  const sysctlsOf = async (name: string, spec: object) => (await node.run(name, spec)).sandbox.linux.sysctls;
  t.same(await sysctlsOf('plain', {}), { 'net.ipv4.tcp_syncookies': '1', 'kernel.msgmax': '2' });
  t.same(await sysctlsOf('host', { hostNetwork: true }), { 'kernel.msgmax': '2' });
  const securityContext = { sysctls: [{ name: 'net.ipv4.tcp_syncookies', value: '0' }] };
  t.same(await sysctlsOf('own', { hostIPC: true, securityContext }), { 'net.ipv4.tcp_syncookies': '0' });
  for (const name of ['vm.swappiness', 'net.core.*'])
    t.throws(() => settingsFor(`${name}=1`), /is not a sysctl that a pod can have for itself/);
});
