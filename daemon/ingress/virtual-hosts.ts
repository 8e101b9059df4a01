/**
 * Some annotations of ingress-nginx hold for a whole host. Here they hold for the Ingresses of the same namespace on that host, so
 * that no namespace changes another's routes.
 */
import type { Ingress } from '../apimachinery/types/networking-v1.ts';
import { anyHost, InvalidValue, type PathMatch } from '../haproxy/routing.ts';
import { annotationsOf, type Settings } from './annotations.ts';
import { asksForRegex, pathMatches, type WrittenPath } from './paths.ts';

export const hostKey = (host: string | undefined): string => host?.toLowerCase() || anyHost;

export class VirtualHost {
  readonly name: string;
  readonly paths: WrittenPath[] = [];
  usesRegex = false;
  /** The Ingress with a guard for the whole host that is not understood. */
  closedBy: Ingress | undefined;
  readonly #firstWith = new Map<string, Ingress>();

  constructor(name: string) {
    this.name = name;
  }

  add(ingress: Ingress, paths: readonly WrittenPath[]): void {
    const { settings, closesHost } = annotationsOf(ingress);
    for (const name of Object.keys(settings)) if (!this.#firstWith.has(name)) this.#firstWith.set(name, ingress);
    if (closesHost) this.closedBy ??= ingress;
    for (const path of paths) this.paths.push(path);
    this.usesRegex ||= paths.some(asksForRegex);
  }

  /** The oldest Ingress that has an annotation. */
  firstWith(name: keyof Settings): Ingress | undefined {
    return this.#firstWith.get(name);
  }

  /** Returns why, if the path cannot match. */
  matchesOf(path: WrittenPath): PathMatch[] | InvalidValue {
    try {
      return pathMatches(path, this.paths, this.usesRegex);
    } catch (error) {
      if (error instanceof InvalidValue) return error;
      throw error;
    }
  }
}

export const pathsOf = (owner: Ingress, { http }: NonNullable<Ingress['spec']['rules']>[number]): WrittenPath[] =>
  (http?.paths ?? []).map(({ path, pathType, backend }) => ({ owner, text: path || '/', pathType, backend }));

export class VirtualHosts {
  readonly #hosts = new Map<string, VirtualHost>();

  /** `ingresses`: from the oldest. */
  constructor(ingresses: readonly Ingress[]) {
    for (const ingress of ingresses.filter((one) => !annotationsOf(one).settings.canary))
      for (const rule of ingress.spec.rules ?? [])
        this.of(ingress, hostKey(rule.host)).add(ingress, pathsOf(ingress, rule));
  }

  of({ metadata }: Ingress, name: string): VirtualHost {
    const key = `${metadata.namespace} ${name}`;
    return this.#hosts.getOrInsertComputed(key, () => new VirtualHost(name));
  }
}
