import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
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
