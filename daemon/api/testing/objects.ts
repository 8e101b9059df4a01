/** For tests: one valid object of every kind that is served, by group and resource. What it names need not exist. */

const podSpec = { containers: [{ name: 'c', image: 'nginx', ports: [{ containerPort: 80 }] }] };
const selector = { matchLabels: { app: 'a' } };
const template = { metadata: { labels: { app: 'a' } }, spec: podSpec };
const jobTemplate = { spec: { template: { spec: { ...podSpec, restartPolicy: 'Never' } } } };
const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['nothings'] };
const matchConstraints = { resourceRules: [rule] };
const webhook = {
  name: 'a.example.com',
  admissionReviewVersions: ['v1'],
  sideEffects: 'None',
  failurePolicy: 'Ignore',
  clientConfig: { url: 'https://example.com/x' },
  rules: [rule],
};
const devices = { requests: [{ name: 'one', exactly: { deviceClassName: 'x' } }] };
const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'x' };
const flowRule = { verbs: ['get'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] };
const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };

/** A request for a certificate of `CN=jane`, whose key was not kept. */
export const certificateRequest =
  'LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlISU1IRUNBUUF3RHpFTk1Bc0dBMVVFQXd3RWFtRnVaVEJaTUJNR0J5cUdTTTQ5QWdFR0NDcUdTTTQ5QXdFSApBMElBQkFFNTVlR0xTcFp5YVoxak5qTFA1bHBMelk2aUZ4OE9xb2s3MVpuVmR0VFpVcHdnS1hwRjMxMTNvbkdOCjhKTXNzdFl1VnhXRkppa1hxSzNoYkYvaW1IeWdBREFLQmdncWhrak9QUVFEQWdOSEFEQkVBaUIvQnI5cHcwUDUKMlJrajZSQUx3T2hnWWdQYWdJcVBQcldKMzhmMllNZXBWd0lnTmlFSE16R3RNT3F5K0IyN0NFU3JrSEdrc3hvNwphMWtsQzlSMHpCRVRqOUk9Ci0tLS0tRU5EIENFUlRJRklDQVRFIFJFUVVFU1QtLS0tLQo=';

const trustBundle = `-----BEGIN CERTIFICATE-----
MIHsMIGfoAMCAQICFE/Z9AvuYonYaA8hfBoqRVlRjeWrMAUGAytlcDAMMQowCAYD
VQQDDAFhMB4XDTI3MDExMDA5MTYwM1oXDTI3MDExMTA5MTYwM1owDDEKMAgGA1UE
AwwBYTAqMAUGAytlcAMhAE8UV9QL20ACHAZaQBoT528dztIm8y/aJU1aLxO7oKnu
oxMwETAPBgNVHRMBAf8EBTADAQH/MAUGAytlcANBAP0qEuxQMar1CJ/0tDIkFFuX
kGZ6W3VVLC4YV1DehHyyJm2sMTyCE4w8BR/iRSY5VWRW6kNtNeBLmEeTfGRWuA0=
-----END CERTIFICATE-----
`;
const stubPKCS10Request = atob(certificateRequest).replace(/-.*-|\n/g, '');

export const oneOfEach: Readonly<Record<string, object>> = {
  '/configmaps': { data: { a: 'b' }, binaryData: { c: 'eA==' } },
  '/endpoints': { subsets: [{ addresses: [{ ip: '192.0.2.1' }], ports: [{ port: 80, protocol: 'TCP' }] }] },
  '/events': { involvedObject: { kind: 'Pod', name: 'x', namespace: 'default' }, reason: 'Tested', type: 'Normal' },
  '/limitranges': { spec: { limits: [{ type: 'Container', max: { cpu: '64' } }] } },
  '/namespaces': {},
  '/nodes': { spec: { taints: [{ key: 'a', value: 'b', effect: 'NoSchedule' }] } },
  '/persistentvolumeclaims': { spec: claim },
  '/persistentvolumes': {
    spec: { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], hostPath: { path: '/tmp' } },
  },
  '/pods': { spec: podSpec },
  '/podtemplates': { template },
  '/replicationcontrollers': { spec: { selector: { app: 'a' }, template } },
  '/resourcequotas': { spec: { hard: { pods: '500' } } },
  '/secrets': { type: 'Opaque', data: { a: 'eA==' } },
  '/serviceaccounts': { automountServiceAccountToken: false },
  '/services': { spec: { selector: { app: 'a' }, ports: [{ port: 80, targetPort: 'http' }] } },
  'admissionregistration.k8s.io/mutatingadmissionpolicies': {
    spec: {
      matchConstraints,
      reinvocationPolicy: 'Never',
      mutations: [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression: 'Object{}' } }],
    },
  },
  'admissionregistration.k8s.io/mutatingadmissionpolicybindings': { spec: { policyName: 'x' } },
  'admissionregistration.k8s.io/mutatingwebhookconfigurations': { webhooks: [webhook] },
  'admissionregistration.k8s.io/validatingadmissionpolicies': {
    spec: { matchConstraints, validations: [{ expression: 'true' }] },
  },
  'admissionregistration.k8s.io/validatingadmissionpolicybindings': {
    spec: { policyName: 'x', validationActions: ['Deny'] },
  },
  'admissionregistration.k8s.io/validatingwebhookconfigurations': { webhooks: [webhook] },
  'apiextensions.k8s.io/customresourcedefinitions': {
    metadata: { name: 'boxes.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'boxes', kind: 'Box' },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
    },
  },
  'apiregistration.k8s.io/apiservices': {
    metadata: { name: 'v1.away.example.com' },
    spec: {
      group: 'away.example.com',
      version: 'v1',
      groupPriorityMinimum: 100,
      versionPriority: 10,
      insecureSkipTLSVerify: true,
      service: { name: 'x', namespace: 'default' },
    },
  },
  'apps/controllerrevisions': { revision: 1, data: { any: 1 } },
  'apps/daemonsets': { spec: { selector, template } },
  'apps/deployments': { spec: { replicas: 2, selector, template } },
  'apps/replicasets': { spec: { selector, template } },
  'apps/statefulsets': {
    spec: { serviceName: 'x', selector, template, volumeClaimTemplates: [{ metadata: { name: 'v' }, spec: claim }] },
  },
  'autoscaling/horizontalpodautoscalers': { spec: { scaleTargetRef, maxReplicas: 3 } },
  'batch/cronjobs': { spec: { schedule: '0 3 * * *', jobTemplate } },
  'batch/jobs': jobTemplate,
  'certificates.k8s.io/certificatesigningrequests': {
    spec: { request: certificateRequest, signerName: 'example.com/signer', usages: ['client auth'] },
  },
  'certificates.k8s.io/clustertrustbundles': { spec: { trustBundle } },
  'certificates.k8s.io/podcertificaterequests': {
    spec: {
      signerName: 'example.com/signer',
      podName: 'x',
      podUID: 'x',
      serviceAccountName: 'x',
      serviceAccountUID: 'x',
      nodeName: 'x',
      nodeUID: 'x',
      stubPKCS10Request,
    },
  },
  'coordination.k8s.io/leases': { spec: { holderIdentity: 'me', renewTime: '2026-01-02T03:04:05.000006Z' } },
  'discovery.k8s.io/endpointslices': { addressType: 'IPv4', endpoints: [{ addresses: ['192.0.2.1'] }] },
  'events.k8s.io/events': {
    eventTime: '2026-01-02T03:04:05.000006Z',
    action: 'Testing',
    reason: 'Tested',
    type: 'Normal',
    note: 'said',
    reportingController: 'example.com/test',
    reportingInstance: 'one',
    regarding: { kind: 'Pod', name: 'x', namespace: 'default' },
  },
  'flowcontrol.apiserver.k8s.io/flowschemas': {
    spec: {
      priorityLevelConfiguration: { name: 'x' },
      rules: [{ subjects: [{ kind: 'User', user: { name: 'u' } }], resourceRules: [flowRule] }],
    },
  },
  'flowcontrol.apiserver.k8s.io/prioritylevelconfigurations': {
    spec: { type: 'Limited', limited: { nominalConcurrencyShares: 5, limitResponse: { type: 'Reject' } } },
  },
  'networking.k8s.io/ingressclasses': { spec: { controller: 'example.com/x' } },
  'networking.k8s.io/ingresses': {
    spec: { defaultBackend: { service: { name: 'x', port: { number: 80 } } } },
  },
  'networking.k8s.io/ipaddresses': {
    metadata: { name: '192.0.2.77' },
    spec: { parentRef: { resource: 'services', namespace: 'default', name: 'x' } },
  },
  'networking.k8s.io/networkpolicies': {
    spec: { podSelector: {}, egress: [{ to: [{ ipBlock: { cidr: '192.0.2.0/24' } }], ports: [{ port: 80 }] }] },
  },
  'networking.k8s.io/servicecidrs': { spec: { cidrs: ['192.0.2.0/24'] } },
  'node.k8s.io/runtimeclasses': { handler: 'runc' },
  'policy/poddisruptionbudgets': { spec: { minAvailable: '50%', selector } },
  'rbac.authorization.k8s.io/clusterrolebindings': {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' },
    subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: 'u' }],
  },
  'rbac.authorization.k8s.io/clusterroles': { rules: [{ verbs: ['get'], apiGroups: [''], resources: ['pods'] }] },
  'rbac.authorization.k8s.io/rolebindings': {
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' },
    subjects: [{ kind: 'ServiceAccount', name: 'default', namespace: 'default' }],
  },
  'rbac.authorization.k8s.io/roles': { rules: [{ verbs: ['get'], apiGroups: [''], resources: ['pods'] }] },
  'resource.k8s.io/deviceclasses': { spec: { selectors: [{ cel: { expression: 'device.driver == "x"' } }] } },
  'resource.k8s.io/devicetaintrules': {
    spec: { deviceSelector: { driver: 'x.example.com' }, taint: { key: 'worn', effect: 'NoSchedule' } },
  },
  'resource.k8s.io/resourceclaims': { spec: { devices } },
  'resource.k8s.io/resourceclaimtemplates': { spec: { spec: { devices } } },
  'resource.k8s.io/resourceslices': {
    spec: {
      driver: 'x.example.com',
      nodeName: 'n',
      pool: { name: 'p', generation: 1, resourceSliceCount: 1 },
      devices: [{ name: 'd', attributes: { size: { version: '1.0.0' } } }],
    },
  },
  'scheduling.k8s.io/priorityclasses': { value: 1000, description: 'x' },
  'storagemigration.k8s.io/storageversionmigrations': {
    spec: { resource: { group: 'example.com', resource: 'boxes' } },
  },
  'storage.k8s.io/csidrivers': { spec: { attachRequired: false } },
  'storage.k8s.io/csinodes': { spec: { drivers: [{ name: 'd.example.com', nodeID: 'n' }] } },
  'storage.k8s.io/csistoragecapacities': { storageClassName: 'x', capacity: '1Gi' },
  'storage.k8s.io/storageclasses': { provisioner: 'example.com/x', parameters: { a: 'b' } },
  'storage.k8s.io/volumeattachments': {
    spec: { attacher: 'd.example.com', nodeName: 'n', source: { persistentVolumeName: 'x' } },
  },
  'storage.k8s.io/volumeattributesclasses': { driverName: 'd.example.com', parameters: { iops: '1' } },
};
