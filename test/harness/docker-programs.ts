import { join } from 'node:path';
import { condaEnvironment } from '../../scripts/lib/conda.ts';
import { installOnHost, unpackPackages } from '../../scripts/lib/debian.ts';

/**
 * Adds Debian's Docker and conda-forge's Compose to the end of this process's PATH, so that the user's own come first.
 * Docker is only unpacked, because its installation would start it on this host.
 */
export function addDockerToPath(): void {
  installOnHost(['containerd', 'iptables', 'libdevmapper1.02.1', 'runc']);
  const docker = unpackPackages({ suite: 'bookworm', packages: ['docker.io', 'tini'] });
  const compose = condaEnvironment(['docker-compose']);
  const directories = [join(docker, 'usr/sbin'), join(docker, 'usr/bin'), join(compose, 'bin')];
  process.env['PATH'] = [process.env['PATH'], ...directories].join(':');
}
