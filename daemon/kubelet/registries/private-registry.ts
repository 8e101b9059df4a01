// The kubelet's side of --private-registry. balsad's own containerd gets the whole file. From 2.7 on it gets the logins with each pull, as any other runtime does.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { registryOf } from '../images/reference.ts';
import type { RegistryAuth } from '../runtime/runtime.ts';
import { mirrorHostsOf, overridingFolders } from './containerd-registries.ts';
import { hostsOf, registryNameOf } from './endpoint.ts';
import { type Registries, readRegistriesFile } from './registries-file.ts';

const problemsShown = 3;

export interface PrivateRegistry {
  /** The logins to try for a pull: those of the mirrors, then the registry's. */
  loginsFor(image: string): RegistryAuth[];
  /** Includes the logins that containerd has in its own configuration. */
  allLoginsFor(image: string): RegistryAuth[];
  /** Returns sentences to append to the error of a pull, or ''. */
  advice(): string;
}

/** Where users keep their own hosts.toml files, in the order of containerd's search. */
export const usersHostsDirectories = (dataDir: string): string[] => [
  join(dataDir, 'containerd/certs.d'),
  '/etc/containerd/certs.d',
];

/** Reads the configuration of balsad's containerd, in which a drop-in may have named other directories. */
function configured(dataDir: string): { hostsDirectories: string[]; hasLogins: boolean } {
  const file = join(dataDir, 'containerd/config.toml');
  const config = existsSync(file) ? readFileSync(file, 'utf8') : '';
  const hostsDirectories = /^ *config_path = "(.*)"$/m.exec(config)?.[1]?.split(':') ?? usersHostsDirectories(dataDir);
  return { hostsDirectories, hasLogins: /\.registry\.configs\..*\.auth\]/.test(config) };
}

export function readPrivateRegistry(file: string): Registries {
  try {
    return readRegistriesFile(file);
  } catch (error) {
    throw new Error(`--private-registry: ${errorMessage(error)}`);
  }
}

export const withoutPrivateRegistry = (k3sFile = '/etc/rancher/k3s/registries.yaml'): PrivateRegistry => ({
  loginsFor: () => [],
  allLoginsFor: () => [],
  advice: () => (existsSync(k3sFile) ? `. Balsa reads ${k3sFile} only if --private-registry names it` : ''),
});

function otherRuntimeProblems({ mirrors, tls }: Registries): string[] {
  const keys = [mirrors.size > 0 && 'mirrors', [...tls.values()].some(Boolean) && 'tls'].filter(Boolean);
  return keys.length === 0
    ? []
    : [
        `${keys.join(' and ')} cannot be given to this node's runtime, only logins: use the runtime's own configuration`,
      ];
}

/** Logs what has no effect. Throws if the file cannot be read. */
export function createPrivateRegistry(
  { file, isOwnContainerd }: { readonly file: string; readonly isOwnContainerd: boolean },
  dataDir: string,
  logger: Logger,
): PrivateRegistry {
  if (file === '') return withoutPrivateRegistry();
  const registries = readPrivateRegistry(file);
  const problems = (): string[] => [
    ...(isOwnContainerd
      ? overridingFolders(usersHostsDirectories(dataDir), registries).map(
          (one) => `${one} is used instead of its entries`,
        )
      : otherRuntimeProblems(registries)),
    ...registries.problems,
  ];
  for (const problem of problems()) logger.warn(`--private-registry: ${problem}`);

  function allLoginsFor(image: string): RegistryAuth[] {
    const registry = registryNameOf(registryOf(image)) ?? '';
    const own = isOwnContainerd ? configured(dataDir) : undefined;
    const mirrors = own ? mirrorHostsOf(registry, registries, own.hostsDirectories) : [];
    // With the address, containerd gives a login to that host alone.
    return [...new Set([...mirrors, hostsOf(registry)[0] ?? ''])].flatMap((host) =>
      [...registries.logins]
        .filter(([name]) => hostsOf(name).includes(host))
        .map(([, login]) => ({ ...login, serverAddress: `https://${host}` })),
    );
  }

  return {
    allLoginsFor,
    loginsFor: (image) => (isOwnContainerd && configured(dataDir).hasLogins ? [] : allLoginsFor(image)),
    advice() {
      const found = problems().slice(0, problemsShown);
      return found.length === 0 ? `. This node also uses ${file}` : `. --private-registry: ${found.join('; ')}`;
    },
  };
}
