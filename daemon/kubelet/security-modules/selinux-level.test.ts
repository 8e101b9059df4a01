import * as fc from 'fast-check';
import t from 'tap';
import { containerSeLinuxOptions, levelOfNamespace, withNamespaceLevel } from './selinux-level.ts';

const claim = { name: 'data', persistentVolumeClaim: { claimName: 'data' } };
const podOf = (namespace, volumes, seLinuxOptions) => ({
  metadata: { name: 'web', namespace },
  spec: { containers: [], volumes, securityContext: { runAsUser: 7, seLinuxOptions } },
});
const optionsOf = (...args) => withNamespaceLevel(podOf(...args)).spec.securityContext.seLinuxOptions;

t.test('a level has two different categories in rising order', async (t) => {
  const isValid = (namespace) => {
    const [, low, high] = /^s0:c(\d+),c(\d+)$/.exec(levelOfNamespace(namespace)).map(Number);
    return low < high && high < 1024;
  };
  await t.resolves(fc.assert(fc.property(fc.string(), isValid), { seed: 1, numRuns: 5000 }));
});

t.test("pods with claims have their namespace's level", async (t) => {
  t.strictSame(optionsOf('a', [claim]), { level: levelOfNamespace('a') });
  t.strictSame(optionsOf('a', [{ name: 'data', ephemeral: {} }]), optionsOf('a', [claim]));
  t.not(optionsOf('b', [claim]).level, optionsOf('a', [claim]).level);
  t.equal(withNamespaceLevel(podOf('a', [claim])).spec.securityContext.runAsUser, 7);
});

t.test("other pods, and a pod's own options, are left alone", async (t) => {
  t.equal(optionsOf('a', [{ name: 'data', emptyDir: {} }]), undefined);
  t.strictSame(optionsOf('a', [claim], { level: 's0:c1,c2' }), { level: 's0:c1,c2' });
  t.strictSame(optionsOf('a', [claim], { type: 'spc_t' }), { type: 'spc_t', level: levelOfNamespace('a') });
});

t.test("a container that sets only a type keeps its pod's level", async (t) => {
  const pod = podOf('a', [], { level: 's0:c1,c2' });
  t.has(containerSeLinuxOptions(pod, { seLinuxOptions: { type: 'spc_t' } }), { type: 'spc_t', level: 's0:c1,c2' });
  t.has(containerSeLinuxOptions(pod, { seLinuxOptions: { level: 's0:c3,c4' } }), { level: 's0:c3,c4' });
  t.equal(containerSeLinuxOptions(pod, {}), undefined);
});
