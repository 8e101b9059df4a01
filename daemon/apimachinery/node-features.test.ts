import t from 'tap';
import { declaredFeatures, featuresToRun, featuresToUpdate, hasFeature } from './node-features.ts';

const nodeOf = (kubeletVersion: string, declaredFeatures?: readonly string[]) => ({
  status: { nodeInfo: { kubeletVersion }, declaredFeatures },
});
const current = nodeOf('v1.38.0', declaredFeatures);
const previous = nodeOf('v1.36.0');
const rolledBack = nodeOf('v1.36.0', declaredFeatures);
const silent = nodeOf('v1.38.0');

const podOf = (container: object, ...volumes: object[]) => ({ spec: { containers: [container], volumes } });
const fits = (needed) =>
  [current, previous, rolledBack, silent].map((node) => needed.every((one) => hasFeature(node, one)));

t.test('a field that is new in 1.38 needs a node that is not older', async (t) => {
  const projecting = (source: object) => podOf({}, { projected: { sources: [source] } });
  for (const pod of [
    podOf({ lifecycle: { stopSignal: 'SIGINT' } }),
    podOf({ lifecycle: { preStop: { httpGet: { protocol: 'HTTP2' } } } }),
    podOf({ startupProbe: { grpc: { mode: 'TLS' } } }),
    podOf({}, { emptyDir: { mode: 0 } }),
    podOf({}, { secret: { defaultUser: 0 } }),
    podOf({}, { configMap: { items: [{ user: 7 }] } }),
    projecting({ serviceAccountToken: { user: 7 } }),
    projecting({ downwardAPI: { items: [{ user: 7 }] } }),
    projecting({ clusterTrustBundle: {} }),
    projecting({ podCertificate: {} }),
  ])
    t.same(fits(featuresToRun(pod)), [true, false, false, true], JSON.stringify(pod));
  const asBefore = { livenessProbe: { httpGet: { protocol: 'HTTP1' } }, startupProbe: { grpc: { mode: 'Plaintext' } } };
  t.same(
    featuresToRun(podOf(asBefore, { emptyDir: {} }, { projected: { sources: [{ secret: { items: [{}] } }] } })),
    [],
  );
});

t.test('Balsa 0.6.0 has the older features, although it does not declare them', async (t) => {
  const restarting = podOf({ restartPolicyRules: [{ action: 'RestartAllContainers' }] });
  t.same(fits(featuresToRun(restarting)), [true, true, true, false]);
  const resized = (specOf) => fits(featuresToUpdate({ spec: specOf('2') }, { spec: specOf('1') }));
  const sized = (cpu: string) => ({ resources: { requests: { cpu } } });
  t.same(resized(sized), [true, true, true, false]);
  t.same(
    resized((cpu) => ({ initContainers: [sized(cpu)] })),
    [true, true, true, false],
  );
  t.same(
    resized((cpu) => ({ initContainers: [{ ...sized(cpu), restartPolicy: 'Always' }] })),
    [true, true, true, true],
  );
  t.same(
    resized((sizeLimit) => ({ volumes: [{ emptyDir: { sizeLimit } }] })),
    [true, false, false, false],
  );
});
