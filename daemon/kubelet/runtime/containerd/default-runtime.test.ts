import { chmodSync } from 'node:fs';
import { pino } from 'pino';
import t from 'tap';
import { chooseRuntimes } from './default-runtime.ts';

const runtimes = 'plugins."io.containerd.grpc.v1.cri".containerd.runtimes';
const copyWith = (name: string): string =>
  `plugins."io.containerd.grpc.v1.cri".containerd.default_runtime_name = "${name}"\n${runtimes}.runc = {}`;
const cases = [
  { title: 'crun works', expected: 'crun' },
  { title: 'the probe fails', exitCode: 1, expected: 'runc' },
  { title: 'the option names runc', wanted: 'runc', expected: 'runc' },
  { title: 'the option overrides the probe', wanted: 'crun', exitCode: 1, expected: 'crun' },
  { title: 'a drop-in configures runc', dropIn: `[${runtimes}.runc.options]\nNoPivotRoot = true`, expected: 'runc' },
  {
    title: 'a drop-in adds a handler',
    dropIn: `[${runtimes}.own]\nruntime_type = "io.containerd.runc.v2"`,
    expected: 'crun',
  },
  {
    title: 'a drop-in of version 3 configures crun',
    dropIn: '[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.crun]\nprivileged_without_host_devices = true',
    expected: 'runc',
  },
  { title: 'a drop-in only mentions runc', dropIn: 'temp = "/var/runc" # as for crun', expected: 'crun' },
  { title: 'a drop-in copies our section', dropIn: copyWith('crun'), expected: 'crun' },
  { title: 'the probe fails after that copy', dropIn: copyWith('crun'), exitCode: 1, expected: 'runc' },
  { title: 'a drop-in names the default', dropIn: copyWith('nvidia'), expected: 'nvidia' },
  { title: 'the option overrides a drop-in', wanted: 'nvidia', dropIn: copyWith('crun'), expected: 'nvidia' },
  { title: "the host's crun keeps its handler", host: { crun: '' }, expected: 'balsa-crun' },
];

for (const { title, wanted = 'auto', exitCode = 0, dropIn = '', host = {}, expected } of cases)
  t.test(`${title}: ${expected}`, async (t) => {
    const crun = `#!/bin/sh\n[ $# = 0 ] || exit ${exitCode}\necho "$(dirname "$0")/ld-linux.so (0x1)"\n`;
    const directory = t.testdir({ bin: { containerd: '' }, libexec: { crun, 'ld-linux.so': '' }, host });
    chmodSync(`${directory}/libexec/crun`, 0o755);
    const { defaultRuntime, runtimeHandlers } = await chooseRuntimes({
      wanted,
      dropIns: { 'a.toml': dropIn },
      path: `${directory}/bin:${directory}/host`,
      directory,
      stateDir: directory,
      logger: pino({ level: 'silent' }),
    });
    t.equal(defaultRuntime, expected);
    if (expected.endsWith('crun')) t.has(runtimeHandlers.at(-1), { name: expected, binary: `${directory}/crun/crun` });
  });
