import { spawnSync } from 'node:child_process';
import { lacksCapSysResource } from '../../../daemon/kubelet/runtime/containerd/config.ts';

/** A test of the suite that must fail. One that passes fails the run, so that this table stays true. */
export type ExpectedFailure = { readonly test: RegExp; readonly parts?: RegExp } & (
  | { /** Words of docs/reference/limits.md that name the missing feature. */ readonly limit: string }
  | { readonly hostLacks: string; isLacking(): boolean }
);

/** QEMU's machines have a kernel of their own. */
const onThisKernel = /^(?!cgroup-v2$|ipvs$)/;
const hasLinkType = (type: string): boolean =>
  spawnSync('unshare', ['--net', 'ip', 'link', 'add', 'type', type]).status === 0;

export const expectedFailures: readonly ExpectedFailure[] = [
  { test: /^Invariant Metrics$/, parts: /^default$/, limit: 'no metrics of declarative validation' },
  { test: /health handlers should contain necessary checks/, limit: "checks for upstream's internal start hooks" },
  { test: /\[DRA\].* with v1beta[12] API/, limit: 'Beta APIs that upstream turns off by default' },
  {
    test: /FeatureGate:DRAExtendedResource(?!.*(requesting zero|invalid extended resource name))/,
    limit: '`extendedResourceName`',
  },
  { test: /must allow multiple allocations and consume capacity/, limit: '`allowMultipleAllocations`' },
  { test: /should report device health/, limit: 'pods show no device health' },
  { test: /keeps pod pending because of CEL runtime errors/, limit: 'rules out only that node' },
  { test: /should handle load balancer cleanup finalizer/, limit: 'no cleanup finalizer' },
  {
    test: /local-path.*immediate binding.*should provision a volume and schedule/,
    limit: '`volumeBindingMode: Immediate`',
  },
  { test: /local-path.*with any volume data source/, limit: 'volume populators' },
  { test: /Volume type: blockfswithoutformat/, limit: 'never formatted' },
  {
    // The three exceptions never mount the device.
    test: /LocalVolumeType: block\](?!.*(\(block volmode\)|mismatched mode|unused volumes))/,
    limit: 'never formatted',
  },
  { test: /AttachRequired changes from true to false/, limit: 'is detached at once' },
  { test: /loopback local block volume should support online expansion/, limit: 'its file system is never grown' },
  {
    // A restarted container of a Guaranteed pod must have the OOM score -997.
    test: /guaranteed qos - 1 container with resize policy.* (cpu & mem restart.* resizing (?!pod-level)|cpu restart resizing (only pod-level )?cpu|mem restart resizing (?!pod-level).*mem)/,
    parts: onThisKernel,
    hostLacks: 'CAP_SYS_RESOURCE',
    isLacking: lacksCapSysResource,
  },
  {
    test: /PrivilegedPod .*should enable privileged commands/,
    parts: onThisKernel,
    hostLacks: 'dummy links',
    isLacking: () => !hasLinkType('dummy'),
  },
];
