// CRI-O or Docker in place of containerd. The rigs `crio` and `docker` choose one, and give each test a host of its own.

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type LocalImage, loadLocalImages, pauseImage } from '../../daemon/kubelet/images/local-images.ts';
import { lacksCapSysResource, usesSystemdCgroups } from '../../daemon/kubelet/runtime/containerd/config.ts';
import { renderCrioDropIn } from '../../daemon/kubelet/runtime/crio/crio-config.ts';
import type { ContainerRuntime } from '../../daemon/kubelet/runtime/runtime.ts';
import { traitsOf } from '../../daemon/kubelet/runtime/runtime-traits.ts';
import { createLogger } from '../../daemon/lib/logger.ts';
import { eventuallySucceeds } from '../../daemon/lib/testing/eventually.ts';
import { type ServerProcess, startServer } from '../bench/common/processes.ts';
import { write } from './files.ts';
import type { Namespace } from './namespace.ts';

export interface RuntimePlace {
  /** Gets the runtime's logs. The command lines of its monitors name it, so that a node finds its processes. */
  readonly directory: string;
  /** Gets its images and layers. Default: `directory`. */
  readonly storageIn?: string;
  readonly cniConfDir: string;
  readonly cniBinDir: string;
  /** Default: this process's. Registries on its address are trusted. */
  readonly namespace?: Namespace;
}

interface Daemon {
  readonly command: readonly string[];
  /** Fails until the daemon is ready for the next one. */
  readonly check?: readonly string[];
}

interface Runtime {
  /** In its answer to `Version`. */
  readonly name: string;
  /** Taken from the PATH. */
  readonly programs: readonly string[];
  readonly socket: string;
  /** Makes balsad run the last daemon itself. */
  readonly flag?: string;
  readonly storage: string;
  /** What it keeps below /run. */
  readonly state: readonly string[];
  /** Its configuration, by path. `runc` is the OCI runtime to use. */
  files(place: RuntimePlace, runc: string): Record<string, string>;
  /** The last one serves CRI. */
  daemons(place: RuntimePlace): readonly Daemon[];
}

export const dockerSocket = '/run/docker.sock';

const addressOf = ({ namespace }: RuntimePlace): string => namespace?.address ?? '127.0.0.1';

export const otherRuntimes: Readonly<Record<string, Runtime>> = {
  crio: {
    name: 'cri-o',
    programs: ['crio', 'pinns', 'conmon', 'runc', 'skopeo'],
    socket: '/run/crio/crio.sock',
    storage: '/var/lib/containers',
    state: ['/run/crio', '/run/containers', '/run/runc'],
    files: (place, runc) => ({
      // The first two are what CRI-O's packages install.
      '/etc/crio/policy.json': JSON.stringify({ default: [{ type: 'insecureAcceptAnything' }] }),
      '/etc/crio/crio.conf.d/10-crio.conf': `[crio.image]
signature_policy = "/etc/crio/policy.json"
[crio.runtime]
default_runtime = "runc"
[crio.runtime.runtimes.runc]
runtime_path = "${runc}"
runtime_root = "/run/runc"
`,
      '/etc/crio/crio.conf.d/20-balsa.conf': renderCrioDropIn({
        ...place,
        systemdCgroup: usesSystemdCgroups(),
        hasSkopeo: true,
      }),
      '/etc/containers/registries.conf': `[[registry]]\nlocation = "${addressOf(place)}"\ninsecure = true\n`,
    }),
    daemons: () => [{ command: ['crio'] }],
  },
  docker: {
    name: 'docker',
    programs: ['dockerd', 'docker', 'cri-dockerd', 'containerd', 'runc', 'skopeo'],
    socket: '/run/cri-dockerd.sock',
    flag: '--docker',
    storage: '/var/lib/docker',
    state: [],
    files: (place, runc) => ({
      '/etc/docker/daemon.json': JSON.stringify({
        runtimes: { plain: { path: runc } },
        'default-runtime': 'plain',
        'exec-opts': [`native.cgroupdriver=${usesSystemdCgroups() ? 'systemd' : 'cgroupfs'}`],
        'exec-root': join(place.directory, 'docker'),
        pidfile: join(place.directory, 'docker.pid'),
        'insecure-registries': [`${addressOf(place)}/32`],
      }),
    }),
    daemons: ({ cniConfDir, cniBinDir }) => [
      { command: ['dockerd'], check: ['docker', `--host=unix://${dockerSocket}`, 'version'] },
      {
        command: [
          'cri-dockerd',
          '--network-plugin=cni',
          `--cni-conf-dir=${cniConfDir}`,
          `--cni-bin-dir=${cniBinDir}`,
          `--pod-infra-container-image=${pauseImage}`,
          '--streaming-bind-addr=127.0.0.1',
        ],
      },
    ],
  },
};

/** Undefined: the tests run on containerd. */
export const otherRuntime: Runtime | undefined = otherRuntimes[process.env['BALSA_TEST_CRI'] ?? ''];

/** As container ids have it. */
export const runtimeName: string = otherRuntime?.name ?? 'containerd';

const timeoutMs = 120_000 * Number(process.env['BALSA_LAB_SLOWNESS'] ?? 1);
const run = (...[program, ...args]: string[]): void => void execFileSync(program!, args, { stdio: 'pipe' });

/** Without CAP_SYS_RESOURCE runc can neither lower an OOM score nor grant that capability. Only containerd allows for that. */
function runcWrapper(): string {
  const runc = execFileSync('sh', ['-c', 'command -v runc'], { encoding: 'utf8' }).trim();
  const askForLess = `sed -i -E 's/"oomScoreAdj": ?-[0-9]+/"oomScoreAdj":0/; s/"CAP_SYS_RESOURCE",//g' "$word/config.json"`;
  const edit = `for word; do [ "$last" = --bundle ] && ${askForLess}; last=$word; done`;
  return `#!/bin/sh\n${lacksCapSysResource() ? edit : ''}\nexec ${runc} "$@"\n`;
}

/** The chosen runtime at its default paths, so a test has one at a time. */
export class OtherRuntime {
  readonly #runtime = otherRuntime!;
  readonly socket = this.#runtime.socket;
  readonly endpoint = `unix://${this.socket}`;
  readonly #place: RuntimePlace;
  readonly #servers: ServerProcess[] = [];

  constructor(place: RuntimePlace) {
    this.#place = place;
    const { storage, state, files } = this.#runtime;
    const [runc, ownStorage] = [join(place.directory, 'oci/runc'), join(place.storageIn ?? place.directory, 'storage')];
    write(runc, runcWrapper(), 0o755);
    for (const [path, content] of Object.entries(files(place, runc))) write(path, content);
    for (const path of [ownStorage, storage, ...state]) mkdirSync(path, { recursive: true });
    run('mount', '--bind', '--make-private', '--make-shared', ownStorage, storage);
    for (const path of state) run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'runtime', path);
  }

  /** Starts the daemons that do not run, and resolves when CRI answers. `forBalsad`: not the one that the runtime's `flag` starts. */
  async start(forBalsad = false): Promise<void> {
    const { directory, namespace } = this.#place;
    for (const { command, check } of this.#runtime
      .daemons(this.#place)
      .slice(this.#servers.length, forBalsad && this.#runtime.flag ? -1 : undefined)) {
      const [program, args] = namespace?.enter(command) ?? [command[0]!, command.slice(1)];
      const server = await startServer(program, args, directory, command[0]);
      this.#servers.push(server);
      const answers = () => (check === undefined ? this.#version() : run(...check));
      await eventuallySucceeds(`${command[0]} answers`, answers, timeoutMs).catch((error: Error) => {
        throw new Error(`${error.message}\n${server.tail()}`);
      });
    }
  }

  /** Imports the client late: every test with a node loads this file, and few need gRPC. */
  async #connect(): Promise<ContainerRuntime> {
    const { connectRuntime } = await import('../../daemon/kubelet/runtime/cri.ts');
    return connectRuntime(this.endpoint);
  }

  async #version(): Promise<unknown> {
    const runtime = await this.#connect();
    return runtime.version().finally(() => runtime.close());
  }

  async importImages(images: readonly LocalImage[]): Promise<void> {
    const runtime = await this.#connect();
    const options = { runtime, socket: this.socket, images, logger: createLogger('test', 'warn') };
    const scratchDirectory = join(this.#place.directory, 'image-imports');
    const { openImageStore } = await import('../../daemon/kubelet/images/image-store.ts');
    const store = await openImageStore(traitsOf(runtimeName), {
      runtime,
      runtimeSocket: this.socket,
      dockerSocket,
      scratchDirectory,
    });
    await loadLocalImages(options, store!).finally(() => runtime.close());
  }

  /** Kills the daemon that serves CRI. Containers keep running. */
  async kill(): Promise<void> {
    await this.#servers.pop()?.stop();
  }

  async destroy(): Promise<void> {
    while (this.#servers.length > 0) await this.kill();
    for (const path of [this.#runtime.storage, ...this.#runtime.state]) run('umount', '--lazy', path);
  }
}
