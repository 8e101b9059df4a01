import { runtimeName } from '../../../harness/other-runtime.ts';
import type { KnownDifference } from '../known-differences.ts';

// `title` is matched against `<pod> <stage>`, and `line` against `<section>.<path> is <Balsa's>, not <the kubelet's>`.

/** Assumed to have changed upstream after 1.34. */
const newer: readonly KnownDifference[] = [
  { why: 'values in an env file are quoted', line: /\.FROM_FILE is "in a file", not "'in a file'"$/ },
  { why: "a pod's CPU weight on cgroup v2 follows runc's newer curve", line: /^cgroup\.cpu\.weight is / },
  {
    why: 'a pod without a sandbox says so',
    line: /^status\.conditions\.PodReadyToStartContainers\.(reason|message) is ".*", not undefined$/,
  },
  { why: 'a resize has more events', line: /^events\.Resize(Started|Infeasible) pod is "\w+", not undefined$/ },
  {
    why: 'the status has the resources of the pod as a whole',
    line: /^status\.(allocatedR|r)esources is \{.*undefined$/,
  },
];

const meant: readonly KnownDifference[] = [
  {
    why: 'a stop signal is sent and reported, also where the runtime ignores it; the recordings lack that field of CRI',
    title: /^hooks /,
    line: /signal\.(stopSignal is .*, not undefined|state\.terminated\.message is "got USR1\\n", not "got TERM\\n")$/,
  },
  {
    why: 'the kubelet itself waits for a container to which it has sent its stop signal',
    title: /^hooks deleted$/,
    line: /^calls\.stops\.signal#0 is 0, not 300$/,
  },
  {
    why: 'a failure has a diagnosis',
    line: /^(status\.conditions\.([\w-]+\.)?balsa\.io\/\w+|events\.Diagnosis \S+) is .*, not undefined$/,
  },
  {
    why: 'only containers are told to be OOM-killed as a group',
    line: /^sandbox\.config\.linux\.\w+\.unified is undefined/,
  },
  {
    why: 'volumes in memory share one tmpfs',
    line: /^create .*\.hostPath is "\/data\/kubelet-memory\/|^view .*\.mounts\.\S+ is "ro tmpfs", not "ro tmpfs size/,
  },
  {
    why: 'fields without effect and a hook that falls back to HTTP are reported',
    line: /^events\.(FieldIgnored|LifecycleHTTPFallback) .*not undefined$/,
  },
  {
    why: 'the previous container of an ended one is kept, with its state',
    line: /\.lastState\.terminated is \{.*\}, not undefined$/,
  },
  {
    why: 'a deleted pod keeps its address in its status; upstream loses it at times',
    title: /deleted$/,
    line: /^status\.podIPs? is .*, not undefined$/,
  },
  {
    why: 'a pod that has ended reports the generation of its deletion',
    title: /deleted$/,
    line: /\.observedGeneration is (2, not 1|3, not 2)$/,
  },
  {
    why: 'a pod that never became ready ends as PodFailed',
    title: /deleted$/,
    line: /Ready\.reason is "PodFailed", not "ContainersNotReady"$/,
  },
  {
    why: 'a refused pod gets no addresses, conditions or containers when it is deleted',
    title: /^(refused-.*|strict-groups) deleted$/,
    line: /^status\.(hostIPs?|conditions\.\w+|containers\.app|order) is (undefined|""), not/,
  },
  { why: "an annotation of Balsa's own tells which resizes need a restart", line: /\.annotations\.balsa\.io\// },
  {
    why: 'not sent: to CRI it means the same, and the sandboxes of earlier releases lack it',
    line: new RegExp(
      [
        '(usernsOptions is undefined, not |namespaceOptions is undefined, not \\{"usernsOptions":)\\{"mode":2\\}+$',
        '\\.memorySwapLimitInBytes is undefined',
      ].join('|'),
    ),
  },
];

/** Not yet fixed. */
const left: readonly KnownDifference[] = [
  {
    why: 'a container that asks for no huge pages gets no limit of 0 on them',
    line: /\.hugepageLimits is undefined, not \[(\{"pageSize":"\w+"\},?)*\]$/,
  },
  {
    why: 'the downward API lacks the annotations that a kubelet adds',
    line: /\/annotations is "(\S+ 0:0\\n)(.*)", not "\1kubernetes.io\/config.seen=\S+config.source=\\"api\\"\\n\2"$/,
  },
  { why: 'hooks and redirected probes differ in minor headers', line: /\.(accept-encoding|connection|referer) is / },
  { why: 'a pending resize has no lastProbeTime', line: /PodResizePending\.lastProbeTime is undefined/ },
  {
    why: "a container's status lacks the limit that it has from its pod",
    title: /^resources-of-pod/,
    line: /^status\.containers\.\w+\.resources\.limits\.memory is undefined/,
  },
];

/** Meant, by the runtime's name. */
const onRuntime: Readonly<Record<string, readonly KnownDifference[]>> = {
  containerd: [
    {
      why: 'Balsa mounts image volumes itself, so they work before containerd 2.1',
      title: /^image-volume/,
      line: /^create app\.mounts\.\/v\/data\.|^(status|events|calls\.stops)\.|^(view app|cgroup|cgroup app) is \{/,
    },
  ],
  docker: [
    {
      why: "the status has a container's new resources, which cri-dockerd applies but does not report",
      title: /^resources-resized changed$/,
      line: /^status\.containers\.in-place\.resources\./,
    },
  ],
  'cri-o': [
    {
      why: "an image volume's image lacks the pod's annotations, which CRI-O does not read there",
      title: /^image-volume/,
      line: /\.image\.annotations is undefined/,
    },
  ],
};

/** The kubelet was recorded with runc. */
const crun: readonly KnownDifference[] = [
  {
    why: 'the parents that it makes for a mount point are sticky',
    line: /^view \S+ is "drwxr-xr-t 0:0\\n", not "drwxr-xr-x 0:0\\n"$/,
  },
];

const knownDifferences: readonly KnownDifference[] = Object.entries({
  newer,
  meant,
  left,
  [runtimeName]: onRuntime[runtimeName] ?? [],
  ...(process.env['BALSA_TEST_RUNTIME'] === 'crun' && { crun }),
})
  .filter(([sort]) => sort !== process.env['BALSA_SHOW_KNOWN'])
  .flatMap(([sort, rows]) => rows.map((row) => ({ ...row, why: `${sort}: ${row.why}` })));

/** Undefined: the difference is not known. */
export const reasonFor = (title: string, line: string): KnownDifference | undefined =>
  knownDifferences.find((known) => known.line.test(line) && (known.title?.test(title) ?? true));
