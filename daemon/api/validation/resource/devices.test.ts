import t from 'tap';
import { startingWith } from '../../../lib/testing/starting-with.ts';
import { create, update, updateStatus } from '../testing/rules.ts';

const exactly = { deviceClassName: 'gpu' };
const claim = (devices: object) => ({ spec: { devices } });

t.test('claims of devices', async (t) => {
  const refused = (devices: object) => create('resourceclaims', claim(devices));
  const firstAvailable = [
    { name: 'big', ...exactly },
    { name: 'small', ...exactly, count: 2 },
  ];
  const requests = [
    { name: 'one', exactly },
    { name: 'any', firstAvailable },
  ];
  const constraints = [{ requests: ['any/big', 'one'], matchAttribute: 'gpu.example.com/numa' }];
  const config = [{ requests: ['any'], opaque: { driver: 'gpu.example.com', parameters: { a: 1 } } }];
  t.same(refused({ requests, constraints, config }), []);
  t.same(refused({ requests: [{ name: 'one' }, { name: 'one', exactly: { allocationMode: 'All', count: 1 } }] }), [
    'spec.devices.requests[0]: Required value: exactly one of `exactly` or `firstAvailable` is required',
    'spec.devices.requests[1].exactly.deviceClassName: Required value',
    "spec.devices.requests[1].exactly.count: Invalid value: 1: must not be specified when allocationMode is 'All'",
    'spec.devices.requests[1]: Duplicate value: "one"',
  ]);
  t.same(refused({ requests, constraints: [{ requests: ['two'], matchAttribute: 'numa' }] }), [
    `spec.devices.constraints[0].requests[0]: Invalid value: "two": must be the name of a request in the claim or the name of a request and a subrequest separated by '/'`,
    'spec.devices.constraints[0].matchAttribute: Invalid value: "numa": a fully qualified name must be a domain and a name separated by a slash',
  ]);
  t.same(refused({ requests: Array.from({ length: 33 }, (_, index) => ({ name: `r${index}`, exactly })) }), [
    'spec.devices.requests: Too many: 33: must have at most 32 items',
  ]);
  t.same(refused({ config: [{ opaque: { driver: 'd', parameters: [] } }, {}] }), [
    'spec.devices.config[0].opaque.parameters: Invalid value: "<value omitted>": must be a valid JSON object',
    'spec.devices.config[1].opaque: Required value',
  ]);
  const tolerations = [{ key: 'a', operator: 'Exists', value: 'b', effect: 'Maybe' }];
  t.same(refused({ requests: [{ name: 'one', exactly: { ...exactly, tolerations } }] }), [
    'spec.devices.requests[0].exactly.tolerations[0].value: Invalid value: "b": must be empty for operator `Exists`',
    'spec.devices.requests[0].exactly.tolerations[0].effect: Unsupported value: "Maybe": supported values: "NoExecute", "NoSchedule", "None"',
  ]);
  t.match(update('resourceclaims', claim({ requests }), claim({})), [/^spec: Invalid .*: field is immutable$/]);
  const template = (devices: object) => ({ spec: claim(devices) });
  t.same(create('resourceclaimtemplates', template({ requests })), []);
  t.same(create('resourceclaimtemplates', template({ requests: [{ name: 'one' }] })), [
    'spec.spec.devices.requests[0]: Required value: exactly one of `exactly` or `firstAvailable` is required',
  ]);
});

t.test('the status of a claim', async (t) => {
  const spec = claim({ requests: [{ name: 'one', exactly }] });
  const change = (to: object, from: object = {}) => updateStatus('resourceclaims', spec, from, to);
  t.same(change({ reservedFor: [{ resource: 'pods', name: 'p' }] }), [
    'status.reservedFor[0].uid: Required value',
    'status.reservedFor: Forbidden: may not be specified when `allocated` is not set',
  ]);
  const place = { driver: 'gpu.example.com', pool: 'n' };
  const allocation = (device: string) => ({
    allocation: { devices: { results: [{ request: 'one', ...place, device }] } },
  });
  t.same(change(allocation('a')), []);
  t.same(change({}, allocation('a')), []);
  t.match(change(allocation('b'), allocation('a')), [/^status.allocation: Invalid value: .*: field is immutable$/]);
  const results = [{ request: 'two', ...place, driver: '', device: 'A' }];
  t.match(change({ allocation: { devices: { results, config: [{ source: 'Me' }] } } }), [
    /^status.allocation.devices.results\[0\].request: Invalid value: "two": must be the name of a request in the claim/,
    'status.allocation.devices.results[0].driver: Required value',
    /^status.allocation.devices.results\[0\].device: Invalid value: "A": a lowercase RFC 1123 label/,
    'status.allocation.devices.config[0].source: Unsupported value: "Me": supported values: "FromClaim", "FromClass"',
    'status.allocation.devices.config[0].opaque: Required value',
  ]);
  const told = (device: string) => ({ ...allocation('a'), devices: [{ ...place, device }] });
  t.same(change(told('a')), []);
  t.same(change(told('b')), [
    'status.devices[0]: Invalid value: "gpu.example.com/n/b": must be an allocated device in the claim',
  ]);
});

t.test('classes of devices', async (t) => {
  const refused = (spec: object) => create('deviceclasses', { spec });
  t.same(refused({ selectors: [{ cel: { expression: 'true' } }], extendedResourceName: 'example.com/gpu' }), []);
  const choosing = (expression: string) => refused({ selectors: [{ cel: { expression } }] });
  const large = 'device.capacity["gpu.example.com"].memory.compareTo(quantity("1Gi")) >= 0';
  const fine = `device.driver == "gpu.example.com" && device.attributes["gpu.example.com"].family == "x" && ${large}`;
  t.same(choosing(fine), []);
  t.same(choosing('cel.bind(a, device.attributes["x"], a.one && a.two)'), []);
  t.match(choosing('device.vendor == "x"'), [
    /^spec.selectors\[0\].cel.expression: Invalid value: "device.vendor .*: compilation failed: ERROR: .*undefined field 'vendor'/,
  ]);
  t.same(choosing('device.driver'), [
    'spec.selectors[0].cel.expression: Invalid value: "device.driver": must evaluate to bool or the unknown type, not string',
  ]);
  t.same(refused({ selectors: [{}], extendedResourceName: 'cpu' }), [
    'spec.selectors[0].cel: Required value',
    'spec.extendedResourceName: Invalid value: "cpu": must be a valid extended resource name',
  ]);
});

t.test('slices of devices', async (t) => {
  const pool = { name: 'n', generation: 1, resourceSliceCount: 1 };
  const slice = (more: object) => ({ spec: { driver: 'gpu.example.com', pool, nodeName: 'n', ...more } });
  const refused = (more: object) => create('resourceslices', slice(more));
  const attributes = { 'example.com/size': { int: 1 }, version: { version: '1.2.3-rc.1' } };
  t.same(refused({ devices: [{ name: 'a', attributes, capacity: { memory: { value: '1Gi' } } }] }), []);
  t.same(refused({ driver: '', allNodes: true, pool: { name: 'n' } }), [
    'spec.driver: Required value',
    'spec.pool.resourceSliceCount: Invalid value: 0: must be greater than zero',
    'spec: Invalid value: "{`nodeName`, `allNodes`}": exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required, but multiple fields are set',
  ]);
  t.same(refused({ devices: [{ name: 'a', attributes: { a: { version: '1' }, b: {} } }, { name: 'a' }] }), [
    'spec.devices[0].attributes[a].version: Invalid value: "1": must be a string compatible with semver.org spec 2.0.0',
    'spec.devices[0].attributes[b]: Invalid value: "": exactly one value must be specified',
    'spec.devices[1]: Duplicate value: "a"',
  ]);
  t.match(refused({ devices: [{ name: 'a', attributes: { 'a-b': { bool: true } } }] }), [
    /^spec.devices\[0\].attributes: Invalid value: "a-b": a valid C identifier must start with/,
  ]);
  t.same(update('resourceslices', slice({}), slice({ driver: 'other.example.com' })), [
    'spec.driver: Invalid value: "other.example.com": field is immutable',
  ]);
});

t.test('rules that taint devices', async (t) => {
  const taint = { key: 'worn', effect: 'None' };
  const refused = (deviceSelector) => create('devicetaintrules', { spec: { deviceSelector, taint } });
  t.same(refused({ driver: 'gpu.example.com', pool: 'a/b', device: 'c' }), []);
  t.same(refused({ all: true, pool: 'a' }), ['spec.deviceSelector.pool: Forbidden: may not be set when all is set']);
  t.same(refused({ all: false }), ['spec.deviceSelector.all: Invalid value: false: must not be equal to false']);
  t.same(refused({ pool: '' }), ['spec.deviceSelector.pool: Required value']);
  t.match(create('devicetaintrules', {}), startingWith(/^spec.taint.key: Invalid value/));
});

t.test('slices by the rules of 1.38', async (t) => {
  const pool = { name: 'p', resourceSliceCount: 1 };
  const slice = (device, more = { nodeName: 'n' }) => ({
    spec: { driver: 'gpu.example.com', pool, devices: [{ name: 'a', ...device }], ...more },
  });
  const refused = (device, more?) => create('resourceslices', slice(device, more));
  const slashes = { attributes: { 'a/b/c': { int: 1 } } };
  t.match(refused(slashes), [/must not contain more than one slash$/]);
  t.same(update('resourceslices', slice(slashes), slice(slashes)), [], 'a stored slice can still be updated');

  const term = { matchExpressions: [{ key: 'a', operator: 'Exists' }] };
  t.match(refused({ nodeSelector: { nodeSelectorTerms: [term, term] } }, { perDeviceNodeSelection: true }), [
    /^spec.devices\[0\].nodeSelector.nodeSelectorTerms: .* must have exactly one node selector term$/,
  ]);
  t.match(refused({}, { nodeName: 'n', skipNodeOperations: ['NodePrepareResources'] }), [/cannot be skipped unless/]);
  t.match(refused({ nodeAllocatableResources: { cpu: { overhead: { perPod: '1' } } } }), [
    /Resources: Forbidden: Balsa/,
  ]);

  const shared = (standard) => ({
    allowMultipleAllocations: true,
    capacity: { c: { value: '4', requestPolicy: { default: standard, validRange: { min: '0', step: '500m' } } } },
  });
  t.same(refused(shared('1500m')), []);
  t.match(refused(shared('1200m')), [/not a multiple of a given step/]);
});

t.test("an error in a pod's status names the field with the claim's name", async (t) => {
  const spec = {
    containers: [{ name: 'c', image: 'i' }],
    resourceClaims: [{ name: 'g', resourceClaimTemplateName: 't' }],
  };
  const status = { resourceClaimStatuses: [{ name: 'g', resourceClaimName: 'No' }] };
  t.match(updateStatus('pods', { spec }, {}, status), [/^status.resourceClaimStatuses\[0\].resourceClaimName: /]);
});
