import t from 'tap';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { createCa } from '../../transport/tls/certificate.ts';
import { rowOf } from './testing/rules.ts';

function warnings(resource: string, object: object): string[] {
  const row = rowOf(resource);
  return row.warnings!({ metadata: { name: 'x' }, ...object } as KubernetesObject, undefined);
}

const container = { name: 'c', image: 'i' };

t.test('what is most likely not meant', async (t) => {
  t.same(warnings('pods', { spec: { containers: [container] } }), []);
  t.same(
    warnings('pods', {
      spec: {
        containers: [{ ...container, env: [{ name: 'A' }, { name: 'A' }], resources: { limits: { memory: '100m' } } }],
      },
    }),
    [
      'spec.containers[0].resources.limits[memory]: fractional byte value "100m" is invalid, must be an integer',
      'spec.containers[0].env[1]: hides previous definition of "A", which may be dropped when using apply',
    ],
  );
  const template = { spec: { containers: [container], nodeSelector: { 'beta.kubernetes.io/os': 'linux' } } };
  t.same(warnings('deployments', { spec: { template } }), [
    'spec.template.spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use "kubernetes.io/os" instead',
  ]);
  const terms = [{ matchExpressions: [{ key: 'node-role.kubernetes.io/master', operator: 'Exists' }] }];
  const required = { nodeSelectorTerms: terms };
  const busy = {
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } },
    containers: [
      { ...container, ports: [{ name: 'http', containerPort: 80 }] },
      { name: 'd', image: 'i', ports: [{ name: 'http', containerPort: 80 }] },
    ],
    volumes: [{ name: 'v', secret: { secretName: 's', items: [{ path: 'a' }, { path: 'a/b' }] } }],
  };
  t.same(warnings('jobs', { metadata: { name: 'a.b' }, spec: { template: { spec: busy } } }), [
    'metadata.name: this is used in Pod names and hostnames, which can result in surprising behavior; a DNS label is recommended: [must not contain dots]',
    'spec.template.spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0].matchExpressions[0].key: node-role.kubernetes.io/master is use "node-role.kubernetes.io/control-plane" instead',
    'volume "v" (Secret "s"): overlapping paths: "a/b" with "a"',
    'spec.template.spec.containers[1].ports[0]: duplicate port definition with spec.template.spec.containers[0].ports[0]',
    'spec.template.spec.containers[1].ports[0]: duplicate port name "http" with spec.template.spec.containers[0].ports[0], services and probes that select ports by name will use spec.template.spec.containers[0].ports[0]',
  ]);
  t.same(warnings('services', { spec: { type: 'ClusterIP', externalName: 'a' } }), [
    'spec.externalName is ignored when spec.type is not "ExternalName"',
  ]);
});

t.test('what is deprecated, or will not do what it says', async (t) => {
  const spec = { type: 'LoadBalancer', externalIPs: ['1.2.3.4'], trafficDistribution: 'PreferClose' };
  t.same(warnings('services', { spec: { ...spec, loadBalancerSourceRanges: ['FD00::/64'] } }), [
    'spec.externalIPs is deprecated and may no longer be implemented in some clusters',
    'spec.loadBalancerSourceRanges[0]: IPv6 CIDR value "FD00::/64" should be in RFC 5952 canonical format ("fd00::/64")',
    'spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"',
  ]);
  t.same(warnings('nodes', { spec: { externalID: 'x' } }), [
    'spec.externalID: this field is deprecated, and is unused by Kubernetes',
  ]);
  t.same(warnings('endpointslices', { addressType: 'FQDN' }), ['spec.addressType: FQDN endpoints are deprecated']);
  const preferred = {
    weight: 1,
    preference: { matchExpressions: [{ key: 'a', operator: 'In', values: ['b c'] }] },
  };
  const odd = {
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [preferred] } },
    containers: [{ ...container, ports: [{ containerPort: 80, protocol: 'UDP', hostIP: '10.0.0.1' }] }],
  };
  t.match(warnings('pods', { spec: odd }), [
    /preferredDuringSchedulingIgnoredDuringExecution\[0\]\.preference\.matchExpressions\[0\]\.values\[0\]: b c is invalid, a valid label/,
    'spec.containers[0].ports[0]: hostIP set without hostPort: {Name: HostPort:0 ContainerPort:80 Protocol:UDP HostIP:10.0.0.1}',
  ]);
});

t.test('certificates and keys that no server could use', async (t) => {
  const pair = (certificate: string, key: string) => {
    const data = {
      'tls.crt': Buffer.from(certificate).toString('base64'),
      'tls.key': Buffer.from(key).toString('base64'),
    };
    return warnings('secrets', { type: 'kubernetes.io/tls', data });
  };
  const block = (type: string) => `-----BEGIN ${type}-----\nAAAA\n-----END ${type}-----\n`;
  t.same(pair('', ''), ['tls: failed to find any PEM data in certificate input']);
  t.match(pair(block('RSA PRIVATE KEY'), ''), [/PEM inputs may have been switched$/]);
  t.same(pair(block('CERTIFICATE'), ''), ['tls: failed to find any PEM data in key input']);
  t.match(pair(block('CERTIFICATE'), block('CERTIFICATE')), [/^tls: found a certificate rather than a key/]);
  t.same(pair(block('CERTIFICATE'), block('PRIVATE KEY')), ['x509: malformed certificate']);
  t.same(warnings('secrets', { type: 'Opaque', data: {} }), []);
  const authority = await createCa('a', new Date());
  const other = await createCa('b', new Date());
  t.same(pair(authority.cert, authority.key), []);
  t.same(pair(authority.cert, other.key), ['tls: private key does not match public key']);
});

t.test('balsa.io/fast-failover in the wrong place, or with a wrong value', async (t) => {
  const annotated = (value: string) => ({ name: 'x', annotations: { 'balsa.io/fast-failover': value } });
  const spec = (value: string) => ({ template: { metadata: annotated(value), spec: { containers: [container] } } });
  t.same(warnings('deployments', { spec: spec('true') }), []);
  t.match(warnings('deployments', { spec: spec('yes') }), [/must be "true" or "false"/]);
  t.match(warnings('deployments', { metadata: annotated('false'), spec: spec('false') }), [/pod template/]);
});
