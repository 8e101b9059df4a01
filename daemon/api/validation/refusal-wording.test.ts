import t from 'tap';
import { create, update, updateStatus } from './testing/rules.ts';

// Clients match on these messages, which Kubernetes has reworded between its releases.

t.test('a faulty owner is named by its index', async (t) => {
  const owner = { apiVersion: 'v1', kind: 'Pod', name: 'a', uid: 'a' };
  const ownerReferences = [owner, { ...owner, apiVersion: 'a/b/c', uid: '' }];
  t.same(create('configmaps', { metadata: { ownerReferences } }), [
    'metadata.ownerReferences[1].uid: Required value: must not be empty',
    'metadata.ownerReferences[1].apiVersion: Invalid value: "a/b/c": must be <group>/<version> or <version>',
  ]);
});

t.test("a node's ranges and provider are set once", async (t) => {
  const node = { spec: { podCIDRs: ['10.0.0.0/24'], providerID: 'a' } };
  t.same(update('nodes', node, { spec: { providerID: 'b' } }), [
    'spec.podCIDRs: Invalid value: null: field cannot be cleared once set',
    'spec.providerID: Invalid value: null: field cannot be modified once set',
  ]);
});

t.test('a condition that occurs twice', async (t) => {
  const ready = { type: 'Ready', status: 'True', reason: 'Ok', lastTransitionTime: '2001-01-01T00:00:00Z' };
  t.same(updateStatus('poddisruptionbudgets', { spec: {} }, {}, { conditions: [ready, ready] }), [
    'status.conditions[1]: Duplicate value: "Ready"',
  ]);
});

t.test('a refusal names the field and the value that are wrong', async (t) => {
  const spec = { containers: [{ name: 'c', image: 'i' }], hostPID: true, shareProcessNamespace: true };
  t.match(create('pods', { spec }), [/^spec\.shareProcessNamespace: Invalid value: true/]);
  t.same(create('networkpolicies', { spec: { podSelector: {}, ingress: [{ ports: [{ port: 9, endPort: 8 }] }] } }), [
    'spec.ingress[0].ports[0].endPort: Invalid value: 8: must be greater than or equal to `port`',
  ]);
  t.same(update('csidrivers', { spec: {} }, { spec: { attachRequired: false } }), [
    'spec.attachRequired: Invalid value: false: field is immutable',
  ]);
});
