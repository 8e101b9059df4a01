// The container image, under Docker.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { projectRoot } from '../../../../scripts/lib/project-files.ts';
import { startDockerHost } from '../../../harness/docker-host.ts';
import { buildArchive } from '../../../stacks/build-archive.ts';
import { type CreateHosts, networkPrefix } from './hosts.ts';

export const containerHosts: CreateHosts = async (scope, scratch, archive) => {
  const host = await startDockerHost(networkPrefix);
  scope.teardown(() => host.destroy());
  const docker = (...args: string[]) => host.run('docker', ...args);
  archive ??= await buildArchive(process.arch === 'arm64' ? 'arm64' : 'amd64', scratch);
  const build = ['--import=tsx', 'scripts/container-image/main.ts', archive, '--out', scratch];
  await docker('load', '--input', execFileSync(process.execPath, build, { cwd: projectRoot, encoding: 'utf8' }).trim());
  return {
    client: host.namespace,
    async start(name, flags, files) {
      const options = [`--name=${name}`, `--hostname=${name}`];
      for (const [path, text] of Object.entries(files)) {
        const file = join(scratch, `${name}-${basename(path)}`);
        writeFileSync(file, text);
        options.push(`--volume=${file}:${path}`);
      }
      await docker('run', '--detach', '--privileged', ...options, 'balsa.local/balsa', ...flags);
      return {
        address: await docker('inspect', '--format={{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}', name),
        sh: (script) => docker('exec', name, 'sh', '-ec', script),
        log: () => host.run('sh', '-c', 'docker logs "$0" 2>&1', name),
      };
    },
  };
};
