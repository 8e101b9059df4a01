import t from 'tap';
import { create, update, updateThrough } from '../testing/rules.ts';

const container = { name: 'c', image: 'nginx' };
const withSpec = (more: object, metadata: object = {}) => ({ metadata, spec: { containers: [container], ...more } });
const contained = (more: object) => withSpec({ containers: [{ ...container, ...more }] });

t.test('names of resources', async (t) => {
  const limits = (name: string) =>
    create('pods', contained({ resources: { limits: { [name]: '1' } } })).filter((clause) => clause.includes('limits'));
  const refusal = (name: string, why: string) =>
    `spec.containers[0].resources.limits[${name}]: Invalid value: "${name}": ${why}`;
  t.same(limits('example.com/gpu'), []);
  t.same(limits('requests.example.com/gpu'), [
    refusal('requests.example.com/gpu', "doesn't follow extended resource name standard"),
  ]);
  t.same(limits('gpu'), [
    refusal('gpu', 'must be a standard resource type or fully qualified'),
    refusal('gpu', 'must be a standard resource for containers'),
  ]);
});

t.test('security contexts', async (t) => {
  t.same(create('pods', withSpec({ securityContext: { seccompProfile: { type: 'Localhost' } } })), [
    'spec.securityContext.seccompProfile.localhostProfile: Required value: must be set when seccomp type is Localhost',
  ]);
  t.same(create('pods', contained({ securityContext: { seccompProfile: { type: 'Mine' } } })), [
    'spec.containers[0].securityContext.seccompProfile.type: Unsupported value: "Mine": supported values: "Localhost", "RuntimeDefault", "Unconfined"',
  ]);
  t.same(
    create('pods', contained({ securityContext: { appArmorProfile: { type: 'Localhost', localhostProfile: ' a' } } })),
    [
      'spec.containers[0].securityContext.appArmorProfile.localhostProfile: Invalid value: " a": must not be padded with whitespace',
    ],
  );
  const sysctls = (...names: string[]) => ({
    securityContext: { sysctls: names.map((name) => ({ name, value: '1' })) },
  });
  t.same(create('pods', withSpec(sysctls('net.ipv4.ip_forward', 'kernel/shm_rmid_forced'))), []);
  t.same(create('pods', withSpec({ hostNetwork: true, ...sysctls('net.core.somaxconn') })), [
    `spec.securityContext.sysctls[0].name: Invalid value: "net.core.somaxconn": may not be specified when 'hostNetwork' is true`,
  ]);
  t.match(create('pods', withSpec(sysctls('Bad'))), [/^spec\.securityContext\.sysctls\[0\]\.name: .* match regex \^/]);
  t.same(create('pods', withSpec({ securityContext: { fsGroupChangePolicy: 'x' } })), [
    'spec.securityContext.fsGroupChangePolicy: Unsupported value: "x": supported values: "Always", "OnRootMismatch"',
  ]);
  t.same(create('pods', withSpec({ os: { name: 'linux' }, securityContext: { windowsOptions: {} } })), [
    'spec.securityContext.windowsOptions: Forbidden: windows options cannot be set for a linux pod',
  ]);
});

t.test('annotations that the system reads', async (t) => {
  const cost = (text: string) => withSpec({}, { annotations: { 'controller.kubernetes.io/pod-deletion-cost': text } });
  t.same(create('pods', cost('-10')), []);
  t.same(create('pods', cost('+10')), [
    'metadata.annotations[controller.kubernetes.io/pod-deletion-cost]: Invalid value: "+10": must be a 32bit integer',
  ]);
  const appArmor = (profile: string, appArmorProfile?: object) => ({
    ...contained({ ...(appArmorProfile && { securityContext: { appArmorProfile } }) }),
    metadata: { annotations: { 'container.apparmor.security.beta.kubernetes.io/c': profile } },
  });
  t.same(create('pods', appArmor('runtime/default', { type: 'RuntimeDefault' })), []);
  t.same(create('pods', appArmor('runtime/default', { type: 'Unconfined' })), [
    'spec.containers[0].securityContext.appArmorProfile.type: Forbidden: apparmor type in annotation and field must match',
  ]);
  t.same(create('pods', appArmor('mine')), [
    'metadata.annotations[container.apparmor.security.beta.kubernetes.io/c]: Invalid value: "mine": invalid AppArmor profile name: "mine"',
  ]);
  t.same(update('pods', withSpec({}), { ...appArmor('unconfined'), spec: { containers: [container] } }).slice(0, 1), [
    'metadata.annotations[container.apparmor.security.beta.kubernetes.io/c]: Forbidden: may not add AppArmor annotations',
  ]);
  const seccomp = { annotations: { 'container.seccomp.security.alpha.kubernetes.io/c': 'localhost/../x' } };
  t.same(create('pods', withSpec({}, seccomp)), [
    `metadata.annotations.container.seccomp.security.alpha.kubernetes.io/c: Invalid value: "../x": must not contain '..'`,
  ]);
  const mirror = withSpec({ nodeName: 'n' }, { annotations: { 'kubernetes.io/config.mirror': 'h' } });
  t.same(update('pods', mirror, withSpec({ nodeName: 'n' })), [
    'metadata.annotations[kubernetes.io/config.mirror]: Forbidden: may not remove or update mirror pod annotation',
  ]);
});

t.test('mounts that cannot be written anywhere below', async (t) => {
  const mounted = (mount: object) => {
    const volumeMounts = [{ name: 'v', mountPath: '/v', ...mount }];
    return create('pods', { spec: { ...contained({ volumeMounts }).spec, volumes: [{ name: 'v', emptyDir: {} }] } });
  };
  const at = 'spec.containers[0].volumeMounts.recursiveReadOnly';
  t.same(mounted({ readOnly: true, recursiveReadOnly: 'Enabled' }), []);
  t.same(mounted({ recursiveReadOnly: 'Enabled', mountPropagation: 'HostToContainer' }), [
    `${at}: Forbidden: may only be specified when readOnly is true`,
    `${at}: Forbidden: may only be specified when mountPropagation is None or not specified`,
  ]);
  t.same(mounted({ recursiveReadOnly: 'Yes' }), [
    `${at}: Unsupported value: "Yes": supported values: "Disabled", "Enabled", "IfPossible"`,
  ]);
});

t.test('files of the pod itself', async (t) => {
  const volume = (source: object) =>
    create('pods', withSpec({ serviceAccountName: 'a', volumes: [{ name: 'v', ...source }] }));
  const path = 'a';
  const projected = (...sources: object[]) => volume({ projected: { sources } });
  const item = { name: 'c', items: [{ key: 'k', path }] };
  t.same(projected({ configMap: item }, { secret: item }), [
    'spec.volumes[0].projected: Invalid value: "c": conflicting duplicate paths',
  ]);
  t.same(projected({ configMap: item, secret: { name: 's' } }), [
    'spec.volumes[0].projected.sources[0]: Forbidden: may not specify more than 1 volume type per source',
  ]);
  t.same(volume({ downwardAPI: { items: [{ path: '..a' }] } }), [
    `spec.volumes[0].downwardAPI.path: Invalid value: "..a": must not start with '..'`,
    'spec.volumes[0].downwardAPI: Required value: one of fieldRef and resourceFieldRef is required',
  ]);
  const volumeMounts = [{ name: 'v', mountPath: '/v', subPath: '..data' }];
  t.same(create('pods', { spec: { ...contained({ volumeMounts }).spec, volumes: [{ name: 'v', emptyDir: {} }] } }), []);
});

t.test('variables out of files', async (t) => {
  const refused = (valueFrom: object, volume: object = { emptyDir: {} }) => {
    const { spec } = contained({ env: [{ name: 'A', valueFrom }] });
    return create('pods', { spec: { ...spec, volumes: [{ name: 'v', ...volume }] } });
  };
  const at = 'spec.containers[0].env[0].valueFrom';
  t.same(refused({ fileKeyRef: { key: 'A', volumeName: 'v', path: 'a/env' } }), []);
  t.same(refused({ fileKeyRef: { key: 'A', volumeName: '', path: '../env' } }), [
    `${at}.fileKeyRef.volumeName: Required value`,
    `${at}.fileKeyRef.path: Invalid value: "../env": must not contain '..'`,
    `${at}.fileKeyRef.volumeName: Not found: ""`,
  ]);
  t.same(refused({ fileKeyRef: { key: 'A', volumeName: 'v', path: 'env' } }, { hostPath: { path: '/', type: '' } }), [
    `${at}.fileKeyRef.volumeName: Invalid value: "v": referenced volume must be of type emptyDir`,
  ]);
  t.same(refused({}), [
    `${at}: Invalid value: "": must specify one of: \`fieldRef\`, \`resourceFieldRef\`, \`configMapKeyRef\`, \`secretKeyRef\` or \`fileKeyRef\``,
  ]);
});

t.test('claims that come and go with a pod', async (t) => {
  const volume = (volumeClaimTemplate: object) =>
    withSpec({ volumes: [{ name: 'v', ephemeral: { volumeClaimTemplate } }] });
  const at = 'spec.volumes[0].ephemeral.volumeClaimTemplate';
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  t.same(create('pods', volume({ metadata: { labels: { a: 'b' } }, spec })), []);
  t.same(create('pods', volume({ metadata: { name: 'x' }, spec: { ...spec, resources: {} } })), [
    `${at}.metadata.name: Forbidden: cannot be set`,
    `${at}.spec.resources[storage]: Required value`,
  ]);
});

t.test('names, restarts and label keys', async (t) => {
  t.same(create('pods', withSpec({ dnsConfig: { searches: ['a_b.example.com.', '.'] } })), []);
  t.match(create('pods', withSpec({ dnsConfig: { searches: ['A'] } })), [/^spec\.dnsConfig\.searches\[0\]: /]);
  t.same(create('pods', contained({ restartPolicy: 'Sometimes' })), [
    'spec.containers[0].restartPolicy: Unsupported value: "Sometimes": supported values: "Always", "Never", "OnFailure"',
  ]);
  const term = { topologyKey: 'zone', matchLabelKeys: ['a'] };
  t.same(
    create('pods', withSpec({ affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } })),
    [
      'spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].matchLabelKeys: Forbidden: must not be specified when labelSelector is not set',
    ],
  );
  t.same(create('configmaps', { metadata: { finalizers: ['mine'] } }), [
    'metadata.finalizers[0]: Invalid value: "mine": name is neither a standard finalizer name nor is it fully qualified',
  ]);
  t.same(create('leases', { metadata: { finalizers: ['mine'] } }), []);
});

t.test('a gated pod may change where it can run, not beside whom', async (t) => {
  const gated = (affinity: object) => withSpec({ schedulingGates: [{ name: 'g' }], affinity });
  const terms = [{ matchExpressions: [{ key: 'a', operator: 'Exists' }] }];
  const node = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } } };
  const labelSelector = { matchLabels: { a: 'b' } };
  const beside = {
    podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'zone', labelSelector }] },
  };
  t.same(update('pods', gated({}), gated(node)), []);
  const required = (...nodeSelectorTerms: object[]) =>
    gated({ nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } });
  const [term] = terms;
  const at = 'spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';
  const more = { matchExpressions: [...term!.matchExpressions, { key: 'b', operator: 'In', values: ['c'] }] };
  t.same(update('pods', required(term!), required(more)), []);
  t.same(update('pods', required(more), required(term!)), [
    `${at}[0]: Invalid value: {"MatchExpressions":[{"Key":"a","Operator":"Exists","Values":null}],"MatchFields":null}: only additions are allowed (no mutations or deletions)`,
  ]);
  t.same(update('pods', required(term!), gated({})), [
    `${at}: Invalid value: null: no additions/deletions to non-empty NodeSelectorTerms list are allowed`,
  ]);
  t.match(update('pods', gated({}), gated(beside)), [/^spec: Forbidden: pod updates may not change fields other than/]);
});

t.test('names for hosts, and what a pod needs beside its containers', async (t) => {
  t.same(create('pods', withSpec({ hostnameOverride: 'a.b', hostNetwork: true })), [
    'spec.hostnameOverride: Forbidden: may not be specified when hostNetwork is true',
  ]);
  t.same(create('pods', withSpec({ overhead: { gpu: '1' } })), [
    'spec.overhead.limits[gpu]: Invalid value: "gpu": must be a standard resource type or fully qualified',
    'spec.overhead.limits[gpu]: Invalid value: "gpu": must be a standard resource for containers',
  ]);
});

t.test('what an update may not change', async (t) => {
  const deadline = (activeDeadlineSeconds?: number) =>
    withSpec({ ...(activeDeadlineSeconds && { activeDeadlineSeconds }) });
  t.same(update('pods', deadline(5), deadline(4)), []);
  t.same(update('pods', deadline(4), deadline(5)), [
    'spec.activeDeadlineSeconds: Invalid value: 5: must be less than or equal to previous value',
  ]);
  t.same(update('pods', withSpec({}), withSpec({ schedulingGates: [{ name: 'g' }] })), [
    "spec.schedulingGates[0].name: Forbidden: only deletion is allowed, but found new scheduling gate 'g'",
  ]);
  const padded = 'spec.containers[0].image: Invalid value: " x": must not have leading or trailing whitespace';
  t.same(
    update('pods', withSpec({}), contained({ image: ' x', imagePullPolicy: 'Always' })),
    [padded, padded],
    'the original says it twice',
  );
});

t.test('debug containers stay as they are', async (t) => {
  const debug = (...names: string[]) =>
    withSpec({ ephemeralContainers: names.map((name) => ({ name, image: 'i', command: ['a'] })) });
  const through = (from: object, to: object) => updateThrough('ephemeralcontainers', 'pods', from, to);
  t.same(through(debug('a'), debug('b', 'a')), []);
  t.same(through(debug('a'), debug()), [
    'spec.ephemeralContainers: Forbidden: existing ephemeral containers "a" may not be removed\n',
  ]);
  const other = withSpec({ ephemeralContainers: [{ name: 'a', image: 'i', command: ['b'] }] });
  const [refusal] = through(debug('a'), other);
  t.match(refusal, /may not be changed\n@@ .*\n(.*\n)*-.*"a"\n\+.*"b"\n/);
});

t.test('resources of the pod as a whole', async (t) => {
  const whole = (resources: object, ...containers: object[]) =>
    withSpec({
      resources,
      containers: containers.map((own, index) => ({ ...container, name: `c${index}`, resources: own })),
    });
  t.same(create('pods', whole({ requests: { cpu: '2' } }, { requests: { cpu: '1' } }, { requests: { cpu: '1' } })), []);
  t.same(create('pods', whole({ requests: { cpu: '1' } }, { requests: { cpu: '1' } }, { requests: { cpu: '500m' } })), [
    'spec.resources.requests[cpu]: Invalid value: "1": must be greater than or equal to aggregate container requests of 1500m',
  ]);
  t.same(
    create('pods', whole({ limits: { memory: '1Gi' } }, { limits: { memory: '2Gi' }, requests: { memory: '1' } })),
    [
      'spec.resources.containers[0][memory].limits: Invalid value: "2Gi": must be less than or equal to pod limits of 1Gi',
    ],
  );
  t.same(create('pods', whole({ requests: { 'ephemeral-storage': '1Gi' } }, {})), [
    'spec.resources.requests[ephemeral-storage]: Unsupported value: "ephemeral-storage": supported values: "cpu", "hugepages-", "memory"',
  ]);
  t.same(create('pods', { spec: { ...whole({}, {}).spec, os: { name: 'windows' } } }), [
    'spec.resources: Forbidden: may not be set for a windows pod',
  ]);
  t.same(create('pods', contained({ resources: { limits: { 'hugepages-2Mi': '3Mi' } } })), [
    'spec.containers[0].resources.limits[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi',
    'spec.containers[0].resources.requests[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi',
    'spec.containers[0].resources: Forbidden: HugePages require cpu or memory',
  ]);
});

t.test('pods for windows', async (t) => {
  const options = (windowsOptions: object) => withSpec({ securityContext: { windowsOptions } });
  t.same(create('pods', options({ runAsUserName: 'NT AUTHORITY\\SYSTEM' })), []);
  t.same(create('pods', options({ runAsUserName: 'a\\b\\c', gmsaCredentialSpec: '' })), [
    'spec.securityContext.windowsOptions.gmsaCredentialSpec: Invalid value: "": gmsaCredentialSpec cannot be an empty string',
    'spec.securityContext.windowsOptions.runAsUserName: Invalid value: "a\\\\b\\\\c": runAsUserName cannot contain more than one backslash',
  ]);
  t.same(create('pods', options({ runAsUserName: '.a\\b/c' })), [
    `spec.securityContext.windowsOptions.runAsUserName: Invalid value: ".a\\\\b/c": runAsUserName's Domain doesn't match the NetBios nor the DNS format`,
    `spec.securityContext.windowsOptions.runAsUserName: Invalid value: ".a\\\\b/c": runAsUserName's User cannot contain the following characters: "/\\:;|=,+*?<>@[]`,
  ]);
  t.same(create('pods', options({ hostProcess: true })), [
    'spec.hostNetwork: Invalid value: false: hostNetwork must be true if pod contains any hostProcess containers',
  ]);
  const windows = { os: { name: 'windows' } };
  t.same(create('pods', withSpec(windows)), []);
  t.same(create('pods', withSpec({ ...windows, hostPID: true, securityContext: { runAsUser: 1 } })), [
    'spec.hostPID: Forbidden: cannot be set for a windows pod',
    'spec.securityContext.runAsUser: Forbidden: cannot be set for a windows pod',
  ]);
  t.same(create('pods', { spec: { ...contained({ securityContext: { privileged: true } }).spec, ...windows } }), [
    'spec.containers[0].securityContext.privileged: Forbidden: cannot be set for a windows pod',
  ]);
});

t.test('resizing', async (t) => {
  const sized = (resources: object, more: object = {}) => ({ ...container, resources, ...more });
  const resize = (from: object, to: object) => updateThrough('resize', 'pods', from, to);
  const of = (...containers: object[]) => withSpec({ containers });
  const old = of(sized({ requests: { cpu: '1', memory: '1Gi' }, limits: { memory: '2Gi' } }));
  t.same(resize(old, of(sized({ requests: { cpu: '2', memory: '1Gi' }, limits: { memory: '1Gi' } }))), []);
  t.same(resize(old, of(sized({ requests: { memory: '1Gi' }, limits: { memory: '2Gi' } }))), [
    'spec.containers[0].resources.requests: Forbidden: resource requests cannot be removed',
  ]);
  const more = { requests: { cpu: '1', memory: '1Gi', 'ephemeral-storage': '1Gi' }, limits: { memory: '2Gi' } };
  t.same(resize(old, of(sized(more))), ['spec: Forbidden: only cpu and memory resources are mutable']);
  t.same(resize(old, of(sized({ requests: { cpu: '1' } }), { ...container, name: 'd' })), [
    'spec.containers: Forbidden: containers may not be added or removed on resize',
  ]);
  t.same(resize(old, of({ ...container, name: 'd', resources: { requests: { cpu: '1' } } })), [
    'spec.containers[0].name: Forbidden: containers may not be renamed or reordered on resize',
  ]);
  t.same(resize(of(container), of(sized({ requests: { cpu: '1' } }))), [
    'spec: Invalid value: "BestEffort": Pod QOS Class may not change as a result of resizing',
  ]);
  const init = (cpu: string, restartPolicy?: string) => {
    const own = { name: 'i', image: 'i', resources: { requests: { cpu } }, ...(restartPolicy && { restartPolicy }) };
    return withSpec({ initContainers: [own] });
  };
  t.same(resize(init('1', 'Always'), init('2', 'Always')), []);
  t.same(resize(init('1'), init('2')), []);
  const restarting = (cpu: string) => {
    const pod = init(cpu);
    pod.spec.initContainers[0].resizePolicy = [{ resourceName: 'cpu', restartPolicy: 'RestartContainer' }];
    return pod;
  };
  t.match(resize(restarting('1'), restarting('2')).join(), /initContainers\[0\]: Forbidden: non-sidecar init/);
  const whole = (resources?: object) => withSpec({ ...(resources && { resources }) });
  const one = { requests: { cpu: '1' } };
  t.same(resize(whole(one), whole({ requests: { cpu: '2' } })), []);
  t.same(resize(whole(one), whole()), [], 'resources that are left out stay');
  t.same(resize(whole({ requests: { cpu: '1', memory: '1' } }), whole(one)), [
    'spec.resources.requests: Forbidden: pod-level resource requests cannot be removed',
  ]);
  const windows = withSpec({ os: { name: 'windows' } });
  t.same(resize(windows, windows), ['[]: Forbidden: windows pods cannot be resized']);
});

t.test("the owners of a volume's files, and the mode of an emptyDir", async (t) => {
  const fields = (source: object) =>
    create('pods', withSpec({ serviceAccountName: 'a', volumes: [{ name: 'v', ...source }] })).map((clause) =>
      clause.split(': ')[0].slice(16),
    );
  const items = [{ key: 'a', path: 'a', user: -1 }];
  const downwardAPI = { defaultUser: -1, items: [{ path: 'a', user: -1, fieldRef: { fieldPath: 'metadata.name' } }] };
  const projected = { defaultUser: 2 ** 31, sources: [{ serviceAccountToken: { path: 'a', user: -1 } }] };
  t.same(fields({ secret: { secretName: 's', defaultUser: -1, items } }), [
    'secret.defaultUser',
    'secret.items[0].user',
  ]);
  t.same(fields({ configMap: { name: 'm', defaultUser: -1 } }), ['configMap.defaultUser']);
  t.same(fields({ downwardAPI }), ['downwardAPI.defaultUser', 'downwardAPI.user']);
  t.same(fields({ projected }), ['projected.defaultUser', 'projected.sources[0].serviceAccountToken.user']);
  t.same(fields({ emptyDir: { mode: 0o1777 } }), []);
  t.same(create('pods', withSpec({ volumes: [{ name: 'v', emptyDir: { mode: 0o2000 } }] })), [
    'spec.volumes[0].emptyDir.mode: Invalid value: 1024: must be a number between 0 and 01777 (octal), both inclusive',
  ]);
});

t.test('a resize changes the size of a memory volume, and nothing else of the volumes', async (t) => {
  const memory = { name: 'v', emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } };
  const resize = (from: object, ...volumes: object[]) =>
    updateThrough('resize', 'pods', withSpec({ volumes: [from] }), withSpec({ volumes }));
  t.same(resize(memory, { name: 'v', emptyDir: { medium: 'Memory', sizeLimit: '2Mi' } }), []);
  t.same(resize(memory, { name: 'v', emptyDir: { medium: 'Memory' } }), []);
  t.same(resize({ name: 'v', emptyDir: {} }, { name: 'v', emptyDir: { sizeLimit: '1Mi' } }), [
    'spec.volumes[0].emptyDir.sizeLimit: Forbidden: sizeLimit is only mutable for memory-backed emptyDir volumes',
  ]);
  for (const source of [{ hostPath: { path: '/' } }, { emptyDir: { ...memory.emptyDir, mode: 0 } }])
    t.same(resize(memory, { name: 'v', ...source }), [
      'spec.volumes[0]: Forbidden: only sizeLimit of memory-backed emptyDir volumes is mutable on resize',
    ]);
  t.same(resize(memory, { ...memory, name: 'w' }), [
    'spec.volumes[0].name: Forbidden: volumes may not be renamed or reordered on resize',
  ]);
  t.same(resize(memory, memory, { name: 'w', hostPath: { path: '/' } }), [
    'spec.volumes: Forbidden: volumes may not be added or removed on resize',
  ]);
});

t.test('the protocols of probes', async (t) => {
  const probing = (livenessProbe: object) =>
    create('pods', contained({ livenessProbe })).map((clause) => clause.replace(/^.*?livenessProbe\./, ''));
  const http2 = { port: 80, protocol: 'HTTP2' };
  t.same([...probing({ httpGet: http2 }), ...probing({ grpc: { port: 80, mode: 'TLS' } })], []);
  t.same(probing({ httpGet: { ...http2, scheme: 'HTTPS' } }), [
    'httpGet.protocol: Invalid value: "HTTP2": is only supported with HTTP (H2C)',
  ]);
  t.same(probing({ httpGet: { ...http2, host: 'a' } }), [
    'httpGet.host: Invalid value: "a": must be empty when `protocol` is "HTTP2"',
  ]);
  t.same(probing({ httpGet: { port: 80, protocol: 'h2' } }), [
    'httpGet.protocol: Unsupported value: "h2": supported values: "HTTP1", "HTTP2"',
  ]);
  t.same(probing({ grpc: { port: 80, mode: 'tls' } }), [
    'grpc.mode: Unsupported value: "tls": supported values: "Plaintext", "TLS"',
  ]);
});

t.test('stop signals and the limits of init containers are checked, unless the object had them already', async (t) => {
  const stopping = (stopSignal: string) => contained({ lifecycle: { stopSignal } });
  t.same(create('pods', stopping('SIGRTMIN+3')), []);
  t.match(create('pods', stopping('TERM')), [/lifecycle\.stopSignal: Unsupported value: "TERM": .*"SIGABRT"/]);
  const initContainers = [{ name: 'i', image: 'i', resources: { requests: { cpu: '1' }, limits: { cpu: '3' } } }];
  const exceeding = withSpec({ initContainers, resources: { limits: { cpu: '2' } } });
  t.same(create('pods', exceeding), [
    'spec.initContainers[0].resources.limits[cpu]: Invalid value: "3": must be less than or equal to pod limits of 2',
  ]);
  for (const template of [stopping('TERM'), exceeding]) {
    t.same(update('pods', template, template), []);
    t.same(update('podtemplates', { template }, { template }), []);
    t.equal(update('podtemplates', { template: withSpec({}) }, { template }).length, 1);
  }
});

t.test("a node's declared features are sorted names", async (t) => {
  t.match(create('nodes', { status: { declaredFeatures: ['B/c', 'A', 'A', 'b'] } }), [
    'status.declaredFeatures[1]: Invalid value: "A": list must be sorted alphabetically',
    'status.declaredFeatures[2]: Duplicate value: "A"',
    'status.declaredFeatures[3]: Invalid value: "b": invalid feature name "b": must start with an UpperCamelCase',
  ]);
});
