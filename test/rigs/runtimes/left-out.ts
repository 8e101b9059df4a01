/** A file of test/integration/kubelet/, or some of its tests, that does not run on other runtimes. */
interface LeftOut {
  readonly file: string;
  /** Default: the whole file. */
  readonly tests?: RegExp;
  /** Default: all. */
  readonly runtimes?: readonly string[];
  readonly why: string;
}

const table: readonly LeftOut[] = [
  { file: 'containerd-store', why: "it repairs containerd's store" },
  { file: 'customary-layout', why: "it holds the paths of Balsa's own containerd" },
  { file: 'kubelet-features', tests: /^containerd 2 offers/, why: "it is about containerd's versions" },
  { file: 'user-namespace-host', why: "it runs Balsa's own containerd in a user namespace" },
  { file: 'power-cuts', why: "it cuts the power under containerd's store" },
  { file: 'default-runtime', why: "--default-runtime configures Balsa's own containerd" },
  { file: 'host-containerd', why: "it is about the host's containerd" },
  {
    file: 'registry',
    tests: /private CA is not trusted|pulled without a restart|registries\.yaml/,
    why: "hosts.toml is containerd's",
  },
  { file: 'kubelet-limits', tests: /logs are rotated/, runtimes: ['docker'], why: 'Docker rotates logs itself' },
  { file: 'registry', tests: /an image volume/, runtimes: ['docker'], why: 'Docker has no image volumes' },
];

export const leftOutOn = (runtime: string, file: string): LeftOut[] =>
  table.filter((row) => row.file === file && (row.runtimes?.includes(runtime) ?? true));
