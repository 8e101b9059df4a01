// The kubelet's side of --private-registry. balsad's own containerd gets the whole file; any other runtime gets its logins with each pull.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { registryOf } from '../images/reference.ts';
import type { RegistryAuth } from '../runtime.ts';
import { overridingFolders } from './containerd-registries.ts';
import { hostsOf, registryNameOf } from './endpoint.ts';
import { type Registries, readRegistriesFile } from './registries-file.ts';

const problemsShown = 3;

export interface PrivateRegistry {
  /** The login to send with a pull. */
  loginFor(image: string): RegistryAuth | undefined;
  /** Returns sentences to append to the error of a pull, or ''. */
  advice(): string;
}

/** Where users keep their own hosts.toml files, in the order of containerd's search. */
export const usersHostsDirectories = (dataDir: string): string[] => [
  join(dataDir, 'containerd/certs.d'),
  '/etc/containerd/certs.d',
];

export function readPrivateRegistry(file: string): Registries {
  try {
    return readRegistriesFile(file);
  } catch (error) {
    throw new Error(`--private-registry: ${errorMessage(error)}`);
  }
}

export const withoutPrivateRegistry = (k3sFile = '/etc/rancher/k3s/registries.yaml'): PrivateRegistry => ({
  loginFor: () => undefined,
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
  return {
    loginFor(image) {
      const registry = registryNameOf(registryOf(image)) ?? '';
      const login = isOwnContainerd ? undefined : registries.logins.get(registry);
      // With the address, containerd keeps the login from mirrors.
      return login && { ...login, serverAddress: `https://${hostsOf(registry)[0]}` };
    },
    advice() {
      const found = problems().slice(0, problemsShown);
      return found.length === 0 ? `. This node also uses ${file}` : `. --private-registry: ${found.join('; ')}`;
    },
  };
}
