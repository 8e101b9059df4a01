// Each rule keeps out a kind of fault that Balsa has had. biome.json forbids the globals `fetch` and `setInterval`.
import { isProductSource, placeOf, usesIn } from './syntax.ts';

interface Mechanism {
  /** Matches the name of a `Use` that goes around the mechanism. */
  readonly bypass: RegExp;
  /** The mechanism, and the fault that it prevents. */
  readonly use: string;
  /** Prefixes of paths: the mechanism's home, and exceptions with their reason. */
  readonly allowed: readonly string[];
  readonly files?: RegExp;
}

const kubeletSource = /^daemon\/(kubelet|host|volumes\/[^/]+\/node)\//;
const inKubelet = (...names: string[]): string[] => names.map((name) => `daemon/kubelet/${name}`);
const inDirectories = (...names: string[]): string[] => names.map((name) => `daemon/volumes/directories/node/${name}`);

const mechanisms: readonly Mechanism[] = [
  {
    bypass: /^child_process:/,
    use: 'runProgram of daemon/lib/run-program.ts, or daemon/lib/supervisor/ for a process that stays: a program may hang',
    allowed: [
      'daemon/lib/run-program.ts',
      'daemon/lib/supervisor/',
      // These stream archives of any size.
      'daemon/kubelet/images/decompress.ts',
      'daemon/kubelet/images/import-archive.ts',
      // These hand the terminal to the program.
      'ctl/client/credentials/exec-plugin.ts',
      'ctl/commands/edit.ts',
      'ctl/commands/install.ts',
      // These start what may outlive the caller.
      'ctl/console/browser.ts',
      'ctl/dev/real/programs.ts',
      'sdk/test-cluster/launch.ts',
    ],
  },
  {
    bypass: /^fs:(\*|(rename|fsync|fdatasync)(Sync)?)$|\.(rename|renameSync)\(/,
    use: 'replaceFile or renameDurably of daemon/lib/replace-file.ts: a power cut may leave the file empty',
    allowed: [
      'daemon/lib/replace-file.ts',
      // A snapshot is streamed, and verified before it gets its name.
      'daemon/snapshots/snapshot-directory.ts',
      // This measures how long a sync takes.
      'ctl/doctor/host-facts.ts',
      // These rotate logs.
      'daemon/api/audit/audit-file.ts',
      'daemon/haproxy/haproxy.ts',
      'daemon/kubelet/logs/log-rotation.ts',
      // These renames are repeated at the next start if a power cut undoes them.
      ...inKubelet('volumes/atomic-writer.ts', 'volumes/payload-files.ts', 'runtime/containerd/shipped-crun.ts'),
      'daemon/volumes/directories/node/directories.ts',
    ],
  },
  {
    bypass: /^fs:(\*|l?stat|statfs|realpath|open|opendir|l?chown|access|cp|\w+Sync)$/,
    use: 'isolatedFiles of daemon/lib/isolated-files/: a volume may be on a share that hangs',
    // These call node:fs only on directories that the kubelet made and that have no share mounted.
    allowed: [
      'daemon/kubelet/csi/plugin-registry.ts',
      'daemon/kubelet/volumes/copied-mounts.ts',
      ...['atomic-writer', 'empty-dir', 'in-memory', 'ownership', 'payload', 'payload-files', 'volume-usage'].map(
        (name) => `daemon/kubelet/volumes/${name}.ts`,
      ),
    ],
    files: /^daemon\/(volumes\/directories\/node\/|kubelet\/(volumes\/|csi\/|container\/(sub-path|mounts|env-file)))/,
  },
  {
    bypass: /^fs:(\*|(readFile|readdir|open|createReadStream|rm|cp)(Sync)?)$/,
    use: "daemon/kubelet/pod-files/: a pod chooses its files' sizes, and may swap them for links",
    allowed: [
      // These read only the host's configuration, /proc and /sys.
      ...inKubelet('container/cgroup', 'container/dns.ts', 'container/security-context.ts', 'container/swap.ts'),
      ...inKubelet('diagnosis/executable-format.ts', 'diagnosis/probes.ts', 'pods/host-support.ts'),
      ...inKubelet('diagnosis/limits/cgroup-readings.ts', 'diagnosis/limits/open-files.ts'),
      ...inKubelet('pods/endpoint-removal.ts', 'pods/start-container.ts'),
      ...inDirectories('project-quota.ts', 'xfs-image.ts'),
      // These keep records, links and mount points in directories that no container has.
      ...inKubelet('container/sub-path.ts', 'container/user-namespace.ts', 'pods/bandwidth.ts', 'pods/old-runs.ts'),
      ...inKubelet('volumes/copied-mounts.ts', 'volumes/device-link.ts', 'volumes/runtime-image-volume.ts'),
      ...inDirectories('directories.ts', 'disks.ts', 'fence.ts'),
      // These write volumes that containers get read-only.
      ...inKubelet(
        'volumes/atomic-writer.ts',
        'volumes/payload.ts',
        'volumes/payload-files.ts',
        'volumes/ownership.ts',
      ),
    ],
    files: /^daemon\/(volumes\/directories\/node|kubelet\/(container|diagnosis|pods|probes|volumes))\//,
  },
  {
    bypass: /\.(readFile|readdir)\(/,
    use: 'openBeneath or readBeneath of daemon/kubelet/pod-files/beneath.ts, or hasEntries of daemon/host/files.ts',
    allowed: [
      'daemon/kubelet/pod-files/',
      // This resolves links as the container does, across layers and mounts, by the same rules.
      'daemon/kubelet/diagnosis/container-files.ts',
      // These write volumes that containers get read-only.
      ...inKubelet('volumes/atomic-writer.ts', 'volumes/payload.ts'),
      // These list and read what lies beside volumes, or a copy that no pod has yet.
      'daemon/host/files.ts',
      'daemon/volumes/',
    ],
    files: kubeletSource,
  },
  {
    bypass: /^runProgram\((?![^,]*,argv`)/,
    use: "argv of daemon/lib/argv.ts as the second argument: a user's text must not become an option",
    allowed: [
      // The administrator or the code gives all of these arguments.
      ...inKubelet('images/credential-provider.ts', 'node/host-probes.ts', 'runtime/containerd/shipped-crun.ts'),
      // This wraps command lines in one another. Their operands are absolute paths.
      'daemon/volumes/backups/node/reading/private-mount.ts',
    ],
    files: kubeletSource,
  },
  {
    bypass: /^https?:(\*|request|get)$|^undici:|^globalThis\.fetch\(/,
    use: 'daemon/transport/http/client.ts: a request needs a timeout, a size limit and a choice of proxy',
    // proxy-route.ts only replaces the global agent.
    allowed: ['daemon/transport/http/', 'ctl/client/proxy-route.ts'],
  },
  {
    bypass: /^@grpc\/grpc-js[:/]/,
    use: 'daemon/transport/grpc/service-client.ts: callers get promises, one error type and no proxy',
    allowed: ['daemon/transport/grpc/'],
  },
];

/** Returns the places that go around a mechanism. `files` are relative to `root`. */
export function mechanismProblems(root: string, files: readonly string[]): string[] {
  // The launchers run before anything is built, so they cannot import a mechanism.
  const sources = files.filter((file) => isProductSource(file) && !file.startsWith('bin/'));
  return mechanisms.flatMap(({ bypass, use, allowed, files: scope = /^/ }) =>
    sources
      .filter((file) => scope.test(file) && !allowed.some((path) => file.startsWith(path)))
      .flatMap((file) =>
        usesIn(root, file)
          .filter(({ name }) => bypass.test(name))
          .map(({ span }) => `${placeOf(root, file, span)}: use ${use}`),
      ),
  );
}
