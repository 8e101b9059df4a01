// Containers that cannot start, each for one reason, with the diagnosis that every runtime must lead to.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { diagnosisOf } from '../../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { architecture } from '../../../../daemon/kubelet/node/host-facts.ts';
import { imageArchive } from '../../../../scripts/image-archive.mjs';
import { staticBusybox } from '../../../../scripts/prerequisites.mjs';
import { demoPod, object } from '../../../harness/manifests.ts';
import { eventually, type TestNode } from '../../../harness/test-node.ts';

const namespace = 'starts';
const image = 'balsa.local/faults:v1';
const file = (name, content, mode = 0o755) => ({ name, mode, content: Buffer.from(content) });

function images() {
  const busybox = readFileSync(staticBusybox());
  const foreign = Buffer.from(busybox.subarray(0, 4096));
  foreign.writeUInt16LE(22, 18);
  const files = [
    ...['bin', 'etc', 'app'].map((name) => ({ name, type: 'directory', mode: 0o755 })),
    file('bin/busybox', busybox),
    { name: 'bin/sh', type: 'symlink', linkname: '/bin/busybox' },
    // The host has this file, and the image does not.
    { name: 'bin/outside', type: 'symlink', linkname: `../../../../../../../../../../..${process.execPath}` },
    file('bin/server', '#!/bin/sh\n'),
    file('bin/dynamic', readFileSync('/bin/true')),
    file('bin/foreign', foreign),
    file('app/run.sh', '#!/bin/sh\n'),
    file('app/plain.sh', '#!/bin/sh\n', 0o644),
    file('app/owners.sh', '#!/bin/sh\n', 0o744),
    file('app/windows.sh', '#!/bin/sh\r\necho\r\n'),
    file('app/bash.sh', '#!/bin/bash\n'),
    file('app/bare.sh', 'echo\n'),
    file('etc/app.conf', '', 0o644),
    file('etc/passwd', 'root:x:0:0::/:/bin/sh\n', 0o644),
  ];
  const Env = ['PATH=/bin'];
  return [
    { name: image, files, config: { Env } },
    { name: 'balsa.local/faults:user', files, config: { Env, User: 'app', Cmd: ['server'] } },
  ];
}

const run = (...command) => ({ command });
const mount = (name, mountPath, more = {}) => ({ name, mountPath, ...more });
const mounts = (...volumeMounts) => ({ ...run('server'), volumeMounts });
const scripts = { volumeMounts: [mount('config', '/scripts')] };
const overApp = { volumeMounts: [mount('empty', '/app')] };
const stranger = { securityContext: { runAsUser: 1000 } };
const volumes = [
  { name: 'config', configMap: { name: 'config' } },
  { name: 'empty', emptyDir: {} },
  { name: 'other', emptyDir: {} },
  { name: 'outer', configMap: { name: 'config' } },
];

/** By the container's name: its spec, the reason and the field, and what `why` says. */
const containers: Record<string, [object, string, RegExp]> = {
  typo: [run('servr'), 'CommandNotFound command', /no directory of PATH \(\/bin\); did you mean server\?/],
  misplaced: [run('/usr/bin/server'), 'CommandNotFound command', /did you mean \/bin\/server\?/],
  'one-word': [run('server --port 80'), 'CommandNotFound command', /whole command line in one word/],
  option: [{ args: ['--port=80'] }, 'CommandNotFound args', /is an option/],
  link: [run('outside'), 'CommandNotFound command', /outside is in no directory/],
  path: [{ ...run('server'), env: [{ name: 'PATH', value: '/app' }] }, 'CommandNotFound env[0].value', /replaces/],
  'in-script': [run('sh', '-c', 'echo "a; b" && servr'), 'CommandNotFound command', /did you mean server/],
  none: [{}, 'NoCommand command', /no entrypoint/],
  directory: [run('/app'), 'NotExecutable command', /is a directory/],
  plain: [run('/app/plain.sh'), 'NotExecutable command', /the mode 0644/],
  owners: [{ ...run('sh', '-c', '/app/owners.sh'), ...stranger }, 'NotExecutable command', /for user 1000/],
  mode: [
    { ...run('/scripts/run.sh'), ...scripts },
    'NotExecutable spec.volumes[0].configMap.defaultMode',
    /defaultMode: 0644/,
  ],
  'mode-in-script': [
    { ...run('sh', '-c', '/scripts/run.sh'), ...scripts },
    'NotExecutable spec.volumes[0].configMap.defaultMode',
    /volume config/,
  ],
  windows: [run('/app/windows.sh'), 'WindowsLineEnds image', /CRLF/],
  bash: [run('/app/bash.sh'), 'InterpreterNotFound image', /interpreter \/bin\/bash/],
  loader: [run('dynamic'), 'InterpreterNotFound image', /loader \/lib/],
  bare: [run('/app/bare.sh'), 'NoInterpreterLine image', /does not begin with #!/],
  foreign: [run('foreign'), 'WrongArchitecture image', /for s390x/],
  hidden: [{ ...run('/app/run.sh'), ...overApp }, 'HiddenByMount volumeMounts[0].mountPath', /hides .*run.sh/],
  'hidden-script': [
    { ...run('sh', 'run.sh'), workingDir: '/app', ...overApp },
    'HiddenByMount volumeMounts[0].mountPath',
    /hides the image's \/app\/run.sh/,
  ],
  'on-file': [mounts(mount('config', '/etc/app.conf')), 'MountTypeMismatch volumeMounts[0].mountPath', /on the file/],
  'on-directory': [
    mounts(mount('empty', '/data'), mount('config', '/app', { subPath: 'app.conf' })),
    'MountTypeMismatch volumeMounts[1].mountPath',
    /a file on the directory \/app/,
  ],
  'file-in-config-map': [
    mounts(mount('outer', '/scripts'), mount('config', '/scripts/b.conf', { subPath: 'app.conf' })),
    'MountTypeMismatch volumeMounts[1].mountPath',
    /a file inside the read-only volume outer at \/scripts/,
  ],
  'sub-path': [
    mounts(mount('config', '/etc/app.conf', { subPath: 'ap.conf' })),
    'SubPathNotFound volumeMounts[0].subPath',
    /did you mean app.conf/,
  ],
  nested: [
    mounts(mount('other', '/data/cache'), mount('empty', '/data', { readOnly: true })),
    'MountPointReadOnly volumeMounts[0].mountPath',
    /read-only at \/data/,
  ],
  'over-etc': [mounts(mount('config', '/etc')), 'MountPointReadOnly volumeMounts[0].mountPath', /\/etc\/host/],
  cwd: [{ ...run('server'), workingDir: '/etc/app.conf' }, 'InvalidWorkingDir workingDir', /is a file/],
  user: [{ image: 'balsa.local/faults:user' }, 'UnknownUser image', /user app/],
  root: [
    { ...run('server'), securityContext: { runAsNonRoot: true } },
    'RunsAsRoot securityContext.runAsNonRoot',
    /runs as root/,
  ],
  memory: [
    { ...run('server'), resources: { limits: { memory: '128m' } } },
    'MemoryLimitTooLow resources.limits.memory',
    /memory: 128m/,
  ],
  seccomp: [
    { ...run('server'), securityContext: { seccompProfile: { type: 'Localhost', localhostProfile: 'none.json' } } },
    'SeccompProfileNotFound securityContext.seccompProfile.localhostProfile',
    /none.json/,
  ],
  tag: [{ image: 'balsa.local/faults:v2', imagePullPolicy: 'Never' }, 'ImageNotOnNode image', /node has .*faults:v1/],
};

/** crun makes mount points before it makes a mount read-only. */
const startUnderCrun = ['nested', 'over-etc'];

const quickly = { periodSeconds: 1, failureThreshold: 1, timeoutSeconds: 30 };
const listening = (port) => ({
  ...run('busybox', 'httpd', '-f', '-p', `${port}`),
  ports: [{ name: 'http', containerPort: port }],
});
const ready = (port, probe) => ({ ...listening(port), readinessProbe: { ...quickly, ...probe } });

const probed: typeof containers = {
  port: [
    ready(8001, { httpGet: { port: 80 } }),
    'ConnectionRefused readinessProbe.httpGet.port',
    /port: 80.*listens on 800/,
  ],
  name: [ready(8002, { tcpSocket: { port: 'htp' } }), 'UnknownPort readinessProbe.tcpSocket.port', /did you mean http/],
  route: [
    ready(8003, { httpGet: { port: 'http', path: '/up' } }),
    'PathNotFound readinessProbe.httpGet.path',
    /path: \/up/,
  ],
  curl: [ready(8004, { exec: { command: ['curl'] } }), 'CommandNotFound readinessProbe.exec.command', /curl is in no/],
};

/** Programs that fail by themselves, with the exit codes of a failed start. */
const sound = {
  own: { ...run('sh', '-c', 'exit 1'), ...overApp },
  'own-127': run('sh', '-c', 'server; exit 127'),
};

const podOf = (name, specs, more = {}) =>
  demoPod(name, {
    restartPolicy: 'Never',
    containers: Object.entries(specs).map(([name, spec]) => ({ name, image, ...spec })),
    ...more,
  });
const specsOf = (rows) => Object.fromEntries(Object.entries(rows).map(([name, [spec]]) => [name, spec]));

/** Creates the containers on a running node. Returns the check of what the node and `why` say of them. */
export async function createFailingStarts(node: TestNode, runtime = 'runc'): Promise<(t) => Promise<void>> {
  const archive = join(node.directory, 'faults.tar');
  writeFileSync(archive, (await imageArchive(images(), architecture())).archive);
  const imported = await node.balsactl('image', 'import', archive);
  if (imported.code !== 0) throw new Error(imported.stderr);
  await node.apply(object('v1', 'Namespace', namespace));
  const kubectl = (args, options?) => node.kubectl([...args, '-n', namespace], options);
  await eventually('its ServiceAccount', () => kubectl(['get', 'serviceaccount/default']));
  const items = [
    object('v1', 'ConfigMap', 'config', { data: { 'run.sh': '#!/bin/sh\n', 'app.conf': '' } }),
    object('node.k8s.io/v1', 'RuntimeClass', 'absent', { handler: 'absent' }),
    podOf('starts', { ...specsOf(containers), ...sound }, { volumes }),
    podOf('probes', specsOf(probed)),
    podOf('handler', { main: {} }, { runtimeClassName: 'absent' }),
  ];
  await kubectl(['create', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });

  return async (t) => {
    const get = async (name) => JSON.parse(await kubectl(['get', 'pod', name, '-o', 'json']));
    const told = (diagnosis) => diagnosis && `${diagnosis.reason} ${diagnosis.field}`;
    for (const [name, topic, rows] of [
      ['starts', 'StartFailed', containers],
      ['probes', 'ProbeFailed', probed],
    ] as const)
      await eventually(
        `the diagnoses of pod ${name}`,
        async () => {
          const pod = await get(name);
          // Asking `why` costs several times as much as reading the pod.
          const pending = Object.keys(rows).filter(
            (one) => !diagnosisOf(pod, topic, one) && !startUnderCrun.includes(one),
          );
          if (pending.length > 0) throw new Error(`no diagnosis yet: ${pending}`);
          const { causes } = JSON.parse(
            (await node.balsactl('why', `pod/${name}`, '-n', namespace, '--passive', '-o', 'json')).stdout,
          );
          const wrong = Object.entries(rows).flatMap(([container, [, expected, says]]) => {
            const found = told(diagnosisOf(pod, topic, container));
            const cause = causes.find(({ summary }) => summary.startsWith(`container ${container} `));
            const isRight = found === expected && cause?.severity === 'fault' && says.test(cause.summary);
            const run = pod.status.containerStatuses?.find((one) => one.name === container)?.state.terminated;
            const hasRun = runtime === 'crun' && startUnderCrun.includes(container) && run?.exitCode === 0 && !found;
            return isRight || hasRun ? [] : `${container}: ${found}: ${JSON.stringify(cause)}`;
          });
          if (wrong.length > 0) throw new Error(wrong.join('\n'));
          return true;
        },
        200_000,
        2_000,
      );
    t.pass('each container has its reason and field');
    const hasEnded = ({ status }) =>
      status.containerStatuses.every(({ name, state }) => !(name in sound) || state.terminated);
    const pod = await eventually('the sound programs have ended', () =>
      get('starts').then((one) => hasEnded(one) && one),
    );
    for (const name of Object.keys(sound))
      t.equal(diagnosisOf(pod, 'StartFailed', name), undefined, `${name} has none`);
    const handler = await eventually('the sandbox has failed', async () =>
      diagnosisOf(await get('handler'), 'SetUpFailed'),
    );
    t.equal(told(handler), 'RuntimeHandlerNotFound spec.runtimeClassName');
    await eventually('describe shows a diagnosis', async () =>
      /Diagnosis .*CommandNotFound: command: servr /.test(await kubectl(['describe', 'pod/starts'])),
    );
    await kubectl(['delete', 'pods', '--all', '--wait=false']);
  };
}
