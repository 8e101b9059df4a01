import { Gauge } from 'prom-client';
import { metrics } from '../../lib/metrics/metrics.ts';
import { commit } from '../../lib/version.ts';
import { servedVersion } from './discovery.ts';

const { major, minor } = servedVersion();

/** `/version`: the Kubernetes version whose API this is, and Balsa's commit. */
export const versionInfo = {
  major,
  minor,
  emulationMajor: major,
  emulationMinor: minor,
  minCompatibilityMajor: major,
  minCompatibilityMinor: String(Number(minor) - 1),
  gitVersion: `v${major}.${minor}.0+balsa`,
  gitCommit: commit.hash,
  gitTreeState: commit.isDirty ? 'dirty' : 'clean',
  buildDate: '1970-01-01T00:00:00Z',
  goVersion: process.version,
  compiler: 'v8',
  platform: `${process.platform}/${process.arch === 'x64' ? 'amd64' : process.arch}`,
};

const buildLabels = {
  major,
  minor,
  git_version: versionInfo.gitVersion,
  git_commit: versionInfo.gitCommit,
  git_tree_state: versionInfo.gitTreeState,
  build_date: versionInfo.buildDate,
  go_version: versionInfo.goVersion,
  compiler: versionInfo.compiler,
  platform: versionInfo.platform,
};
new Gauge({
  name: 'kubernetes_build_info',
  help: 'Always 1; its labels say which version this is.',
  labelNames: Object.keys(buildLabels),
  registers: [metrics],
}).set(buildLabels, 1);
