import t from 'tap';
import { defaultProfile } from './apparmor-profile.ts';

const globs = [...defaultProfile().matchAll(/deny (\/\S+) \w*w\w*,/g)].map(
  ([, glob]) => new RegExp(`^${glob.replace(/\*\*?/g, (stars) => (stars === '*' ? '[^/]*' : '.*'))}$`),
);
const isWritable = (path) => !globs.some((glob) => glob.test(path));

t.test("containers cannot write to the kernel's settings", async (t) => {
  const paths = `/proc/sysrq-trigger /proc/mtrr /proc/irq/1/smp_affinity /proc/scsi/scsi /proc/sys/vm/drop_caches
    /proc/sys/kernel/core_pattern /proc/sys/kernel/sysrq /sys/kernel/uevent_helper /sys/fs/bpf/map /sys/power/state`;
  t.strictSame(paths.split(/\s+/).filter(isWritable), []);
});

t.test('they can write to their own processes, cgroups and files', async (t) => {
  const paths = ['/proc/12/oom_score_adj', '/proc/sys/kernel/shmmax', '/sys/fs/cgroup/a/cgroup.procs', '/srv/proc/a'];
  t.strictSame(paths.filter(isWritable), paths);
});
