import assert from 'node:assert/strict';
import { apply, kubectl, retry, type Story } from './story.ts';

const pod = (name: string, spec: string, container = ''): string => `---
apiVersion: v1
kind: Pod
metadata: { name: ${name} }
spec:
  terminationGracePeriodSeconds: 0
  nodeSelector: { kubernetes.io/hostname: one }
  containers: [{ name: main, image: 'balsa.local/demo:v1', volumeMounts: [{ name: v, mountPath: /v }], ${container} }]
  ${spec}
`;

const onClaim = 'volumes: [{ name: v, persistentVolumeClaim: { claimName: shared } }]';
const onHost = 'volumes: [{ name: v, hostPath: { path: /root } }]';
const manifest = [
  `apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: shared }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
`,
  pod('first', onClaim),
  pod('second', onClaim),
  pod('chosen', "securityContext: { seLinuxOptions: { level: 's0:c7,c9' } }\n  volumes: [{ name: v, emptyDir: {} }]"),
  pod('peeking', onHost),
  pod('privileged', onHost, 'securityContext: { privileged: true }'),
].join('');

/** The one denial that this provokes. */
export const provokedDenial = /comm="touch"/;

/** The installation has set --selinux, by itself or as it advised. */
export async function checkConfinement({ server }: Story): Promise<void> {
  const inPod = (name: string, command: string) => `${kubectl} exec ${name} -- ${command}`;
  const labelOf = async (name: string) =>
    (await retry(server, inPod(name, 'cat /proc/1/attr/current'))).replace('\0', '');
  assert.equal(await server.sh('getenforce'), 'Enforcing');
  const { options } = JSON.parse(await server.sh('balsactl config list -o json'));
  assert.equal(options.find(({ name }: { name: string }) => name === 'selinux').value, 'true');
  await apply(server, manifest);

  assert.equal(await labelOf('chosen'), 'system_u:system_r:container_t:s0:c7,c9');
  assert.match(await labelOf('peeking'), /:container_t:s0:c\d+,c\d+$/);
  assert.equal(await labelOf('first'), await labelOf('second'));
  assert.notEqual(await labelOf('first'), await labelOf('peeking'));
  assert.match(await labelOf('privileged'), /:spc_t:/);

  for (const name of ['first', 'second', 'chosen', 'privileged'])
    await server.sh(inPod(name, `sh -c 'echo >> /v/file'`));
  assert.match((await server.try(inPod('peeking', 'touch /v/file'))).output, /Permission denied/);
  assert.match(await retry(server, `journalctl _TRANSPORT=audit | grep 'avc: *denied'`), provokedDenial);
  await server.sh(`${kubectl} delete pods first second chosen peeking privileged`);
}
