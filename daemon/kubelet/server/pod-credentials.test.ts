import t from 'tap';
import { createCa } from '../../transport/tls/certificate.ts';
import { stepOf } from '../../transport/tls/rotation-step.ts';
import { volumeDirectory } from '../paths.ts';
import { writePayload } from '../volumes/atomic-writer.ts';
import { podCredentials } from './pod-credentials.ts';

t.test("a CA rotation waits for the pods that project the API server's trust bundle", async (t) => {
  const [old, next] = [await createCa('old', new Date()), await createCa('next', new Date())];
  const paths = { root: t.testdir() };
  const signerName = 'kubernetes.io/kube-apiserver-serving';
  async function worker(name, selection, text) {
    const directory = volumeDirectory(paths, name, 'kubernetes.io/projected', 'v');
    await writePayload(directory, new Map([['ca', { data: Buffer.from(text), mode: 0o644 }]]));
    const volumes = [{ name: 'v', projected: { sources: [{ clusterTrustBundle: { path: 'ca', ...selection } }] } }];
    const pod = { metadata: { name, uid: name }, spec: { volumes }, status: { phase: 'Running' } };
    return { uid: name, active: true, state: { pod } };
  }
  const all = [
    await worker('stale', { signerName, labelSelector: {} }, old.cert),
    await worker('current', { signerName, labelSelector: {} }, old.cert + next.cert),
    await worker('selects-none', { signerName, optional: true }, ''),
    await worker('other-signer', { signerName: 'example.com/a', labelSelector: {} }, old.cert),
  ];

  const stalePods = podCredentials({ paths, expireVolumeSources() {}, forgetTokens() {} }, { all, renewVolumes() {} });
  t.match(await stalePods(new URLSearchParams({ step: stepOf(next.cert, 'trust') })), [{ name: 'stale' }]);
});
