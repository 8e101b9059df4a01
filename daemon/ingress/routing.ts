import { basicAuthSecretOf, classNameOf, nginxClassName, type ProxySettings } from '../apimachinery/ingress-class.ts';
import type { EntryPoint } from '../apimachinery/traefik-annotations.ts';
import type { Ingress, IngressBackend } from '../apimachinery/types/networking-v1.ts';
import { type Arrivals, arrivalKey } from '../haproxy/host-record.ts';
import { withoutTakeovers } from '../haproxy/path-claims.ts';
import type { References } from '../haproxy/referenced-objects.ts';
import { isGuarded, pathKey } from '../haproxy/route-lookup.ts';
import {
  type Action,
  anyHost,
  byAge,
  type Condition,
  challengePath,
  type Guards,
  InvalidValue,
  ownerKey,
  type PathMatch,
  type Problem,
  type Routing,
  type Upstream,
} from '../haproxy/routing.ts';
import { externalUpstream, portOf, serviceUpstream } from '../haproxy/upstreams.ts';
import { destination, externalAuth, proxyFilters, sourceRanges } from './actions.ts';
import { annotationsOf, readAsTraefik, type Settings } from './annotations.ts';
import { backendProtocol } from './backend-protocol.ts';
import { canaryRoutes } from './canaries.ts';
import { ingressCertificates, wwwTwin } from './certificates.ts';
import { atEntryPoint, closed, hasEntryPoint } from './entry-points.ts';
import { type HostOwners, hostOwners, ingressArrivals, wildcardOf } from './host-owners.ts';
import { clientAuthOf, UnusableSecret, withBackendTls } from './mutual-tls.ts';
import { template } from './nginx-variables.ts';
import { passthroughRoutes } from './passthrough.ts';
import { readPasswords } from './passwords.ts';
import { literalStart, looksLikeRegex, matchOfStart, rewriteTargetOf, type WrittenPath } from './paths.ts';
import { withSnippets } from './snippets/rule-snippets.ts';
import { traefikAnnotations } from './traefik-service.ts';
import { hostKey, pathsOf, VirtualHosts } from './virtual-hosts.ts';

export interface IngressInput {
  /** All are ours. */
  readonly ingresses: readonly Ingress[];
  readonly settings?: ProxySettings;
  readonly recorded: HostOwners;
  readonly references: References;
  /** 0: none. */
  readonly httpPort: number;
  readonly httpsPort: number;
}

export interface IngressRouting extends Routing {
  /** The keys of the Ingresses that are open and get some request. */
  readonly served: ReadonlySet<string>;
  readonly arrivals: Arrivals;
}

interface Rule {
  readonly owner: Ingress;
  /** As the Ingress writes it, or `*`. */
  readonly host: string;
  readonly path: PathMatch;
  readonly written?: WrittenPath;
  readonly isLastResort?: boolean;
  /** Its Ingress does not have the entry point for which it is built. */
  readonly isElsewhere?: boolean;
  readonly conditions: readonly Condition[];
  readonly action: Action;
}

const everyPath: PathMatch = { type: 'prefix', value: '/' };
/** Traefik waits for a backend without a limit. Each waiting request holds one of the node's connections. */
const traefikResponseTimeoutMs = 3_600_000;

/** Conflicts between namespaces are left to `withoutTakeovers`. */
const keyOf = (owner: Ingress, host: string, path: PathMatch): string =>
  `${owner.metadata.namespace} ${host} ${pathKey(path)}`;
const settingsOf = (ingress: Ingress): Settings => annotationsOf(ingress).settings;
const isCanary = (ingress: Ingress): boolean => settingsOf(ingress).canary === true;
const upstreamId = ({ to }: Action): string | number => (typeof to === 'number' ? to : to.id);

/** Equal for a canary's path and its main one's, whatever their annotations make of them. */
const writtenKey = (owner: Ingress, host: string, { text, pathType }: Pick<WrittenPath, 'text' | 'pathType'>): string =>
  keyOf(owner, host, { type: pathType === 'Exact' ? 'exact' : 'prefix', value: text });

/** Of one namespace's expressions of the same length, ingress-nginx tries the last in the alphabet first: `/v1` before `/.*`. */
function inMatchOrder(rules: readonly Rule[]): Rule[] {
  const groups = new Map<string, Rule[]>();
  for (const rule of rules) {
    const key = rule.path.type === 'regex' ? `${rule.owner.metadata.namespace} ${rule.host} ${rule.path.length}` : '';
    if (groups.get(key)?.push(rule) === undefined) groups.set(key, [rule]);
  }
  const byText = ({ written: a }: Rule, { written: b }: Rule): number =>
    Number((a?.text ?? '') < (b?.text ?? '')) - Number((a?.text ?? '') > (b?.text ?? ''));
  return [...groups].flatMap(([key, group]) => (key === '' ? group : group.sort(byText)));
}

/**
 * A host name wins over a wildcard of one label, which wins over no host, and only the winner's paths are tried.
 * Of two Ingresses that want the same, the older wins.
 */
export function ingressRouting(input: IngressInput): IngressRouting {
  return new RoutingBuilder(input).build();
}

class RoutingBuilder {
  readonly #input: IngressInput;
  readonly #ingresses: readonly Ingress[];
  readonly #owners: HostOwners;
  readonly #virtualHosts: VirtualHosts;
  readonly #tlsHosts: ReadonlySet<string>;
  readonly #rules = new Map<string, Rule>();
  #canaries: Rule[] = [];
  #entryPoint: EntryPoint = 'web';
  readonly #served = new Set<string>();
  readonly #problems = new Map<string, Problem>();

  constructor(input: IngressInput) {
    this.#input = input;
    this.#ingresses = [...input.ingresses]
      .sort(byAge)
      .map((ingress) => (input.settings?.traefikClass ? readAsTraefik(ingress) : ingress))
      .map((ingress) => (ingress.kind ? ingress : { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', ...ingress }));
    this.#owners = hostOwners(input.ingresses, input.recorded);
    this.#virtualHosts = new VirtualHosts(this.#ingresses);
    this.#tlsHosts = new Set(
      input.ingresses.flatMap(({ metadata, spec }) =>
        (spec.tls ?? []).flatMap(({ hosts = [] }) => hosts.map((host) => `${metadata.namespace} ${hostKey(host)}`)),
      ),
    );
  }

  build(): IngressRouting {
    const { httpPort, httpsPort, references, settings } = this.#input;
    for (const owner of this.#ingresses)
      for (const { reason, message } of annotationsOf(owner).warnings) this.#problem(owner, reason, message);
    const web = this.#rulesAt('web');
    const haveBoth = this.#ingresses.every((ingress) => annotationsOf(ingress).entryPoints.length > 1);
    const websecure = haveBoth ? web : this.#rulesAt('websecure');
    this.#reportPathless([...web, ...websecure]);

    const toHttps = { port: httpsPort || 443 };
    const sockets = [
      { port: httpPort, tls: false, ...(settings?.redirectHttps && { httpsRedirect: toHttps }) },
      { port: httpsPort, tls: true },
    ].filter(({ port }) => port > 0);
    const arrivals = ingressArrivals(this.#ingresses, this.#input.recorded);
    const wanted = sockets.flatMap((socket) =>
      (socket.tls ? websecure : web).map((rule) => ({
        ...rule,
        ...atEntryPoint(rule, socket, toHttps),
        ...(annotationsOf(rule.owner).isTraefikClass && { isTraefikClass: true }),
        port: socket.port,
        host: rule.host.replace(/^\*\./, '+.'),
        arrivedAt: arrivals.get(arrivalKey(rule.host, rule.owner)),
      })),
    );
    // The merge with Gateways' routes has the last word, and reports the conflicts.
    const { routes } = withoutTakeovers(wanted);
    for (const { owner, action } of routes) if (action !== closed) this.#served.add(ownerKey(owner));
    const tls = httpsPort > 0 ? ingressCertificates(this.#ingresses, this.#owners, references, httpsPort) : undefined;
    const passed = passthroughRoutes(
      routes.filter(({ port }) => port === httpsPort),
      ({ owner }) =>
        settingsOf(owner)['ssl-passthrough'] === true && !isCanary(owner) && hasEntryPoint(owner, 'websecure'),
    );
    return {
      listeners: this.#ingresses.flatMap((owner) => sockets.map((socket) => ({ owner, ...socket }))),
      routes: [...wanted, ...passed.routes],
      // In Traefik, the rules without a host also get what a host's rules do not match.
      boundaries: wanted.filter(({ isTraefikClass }) => !isTraefikClass),
      certificates: (tls?.certificates ?? []).map((one) => ({
        ...one,
        ...(annotationsOf(one.owner as Ingress).isTraefikClass && { isTraefikClass: true }),
        arrivals: Object.fromEntries(one.names.map((name) => [name, arrivals.get(arrivalKey(name, one.owner))])),
      })),
      problems: [...this.#problems.values(), ...passed.problems, ...(tls?.problems ?? [])],
      served: this.#served,
      arrivals,
    };
  }

  #problem(owner: Ingress, reason: string, message: string): void {
    this.#problems.set(`${ownerKey(owner)} ${reason} ${message}`, { owner, reason, message });
  }

  /** An Ingress without the entry point gets the paths that no other has, so that their requests do not fall to a wider rule. */
  #rulesAt(entryPoint: EntryPoint): Rule[] {
    this.#entryPoint = entryPoint;
    this.#rules.clear();
    this.#canaries = [];
    const here = this.#ingresses.filter((ingress) => this.#isHere(ingress));
    const elsewhere = this.#ingresses.filter((ingress) => !this.#isHere(ingress));
    // Without the setting, age alone decides: an Ingress that has lost its path must not be published on the other port.
    const ordered = this.#input.settings?.traefikClass ? [...here, ...elsewhere] : this.#ingresses;
    const main = ordered.filter((ingress) => !isCanary(ingress));
    for (const ingress of main) for (const rule of this.#rulesOf(ingress)) this.#add(rule);
    // Last: the paths that rules name come first, whoever asks for them.
    for (const ingress of main) this.#addRedirects(ingress);
    this.#addDefaults(main);
    this.#addCanaries(here.filter(isCanary));
    for (const ingress of main) this.#addServerSnippet(ingress);
    for (const ingress of main) this.#addPathless(ingress);
    return inMatchOrder([...this.#canaries, ...this.#rules.values()]);
  }

  #isHere(ingress: Ingress): boolean {
    return hasEntryPoint(ingress, this.#entryPoint);
  }

  /** As in ingress-nginx, a redirect also answers for a host that has no paths. */
  #addPathless(owner: Ingress): void {
    const settings = settingsOf(owner);
    if (!destination(settings, settings['rewrite-target'], undefined).redirect) return;
    for (const rule of owner.spec.rules ?? []) {
      const host = hostKey(rule.host);
      if (rule.http !== undefined || this.#isTaken(owner, host)) continue;
      const action = this.#action(owner, host, '/', everyPath, {});
      if (action) this.#addIfFree({ owner, host, path: everyPath, conditions: [], action, isLastResort: true });
    }
  }

  #reportPathless(rules: readonly Rule[]): void {
    const owners = new Set(rules.map(({ owner }) => owner));
    for (const owner of this.#ingresses)
      if (!owners.has(owner) && owner.spec.rules?.length && owner.spec.rules.every(({ http }) => http === undefined))
        this.#problem(owner, 'NoPaths', 'its rules have no paths, so it gets no requests');
  }

  #isTaken(ingress: Ingress, host: string): boolean {
    const { exclusive, hosts } = this.#owners;
    const first = hosts.get(host) ?? hosts.get(wildcardOf(host));
    return exclusive && first !== undefined && first !== ingress.metadata.namespace;
  }

  /** The hosts of the rules that an Ingress may have. */
  #hostsOf(ingress: Ingress): string[] {
    return (ingress.spec.rules ?? []).map(({ host }) => hostKey(host)).filter((host) => !this.#isTaken(ingress, host));
  }

  *#rulesOf(owner: Ingress): Generator<Rule> {
    for (const rule of owner.spec.rules ?? []) {
      const host = hostKey(rule.host);
      if (this.#isTaken(owner, host)) {
        this.#problem(owner, 'HostConflict', `host ${host} belongs to namespace ${this.#owners.hosts.get(host)}`);
        continue;
      }
      for (const written of pathsOf(owner, rule))
        for (const path of this.#matchesOf(host, written)) {
          const action = this.#action(owner, host, written.text, path, written.backend);
          if (action !== undefined) yield { owner, host, path, written, conditions: [], action };
        }
    }
  }

  #matchesOf(host: string, written: WrittenPath): PathMatch[] {
    const { owner, text } = written;
    const matches = this.#virtualHosts.of(owner, host).matchesOf(written);
    if (matches instanceof InvalidValue) {
      this.#problem(owner, 'InvalidPath', matches.message);
      if (looksLikeRegex(text) && !settingsOf(owner).canary) this.#closeIfGuarded(host, written);
      return [];
    }
    if (looksLikeRegex(text) && matches[0]?.type !== 'regex' && !settingsOf(owner).canary) {
      const annotation = annotationsOf(owner).isTraefikClass
        ? 'traefik.ingress.kubernetes.io/router.pathmatcher to PathRegexp'
        : 'nginx.ingress.kubernetes.io/use-regex';
      const advice = `If it is meant as a regular expression, set the annotation ${annotation}`;
      this.#problem(owner, 'LiteralPath', `path ${JSON.stringify(text.slice(0, 200))} is matched as text. ${advice}`);
    }
    return matches;
  }

  /** The requests of a guarded path that cannot be matched must not fall to an open one. */
  #closeIfGuarded(host: string, written: WrittenPath): void {
    const { owner, text, backend } = written;
    const action = this.#action(owner, host, '/', everyPath, backend);
    if (action === undefined || !(isGuarded({ action }) || action.script?.refuses)) return;
    const what = `the paths of host ${host} that start with ${literalStart(text)}`;
    this.#problem(owner, 'RouteClosed', `a guarded path is invalid, so ${what} answer 403`);
    this.#add({ owner, host, path: matchOfStart(text), written, conditions: [], action: closed });
  }

  #add(rule: Rule): void {
    const { owner, host, path, action } = rule;
    const taken = this.#rules.get(keyOf(owner, host, path));
    if (taken === undefined) {
      this.#addIfFree(rule);
      return;
    }
    if (!this.#isHere(owner)) return;
    if (taken.owner === owner && upstreamId(taken.action) === upstreamId(action)) return;
    const what = rule.written?.text ?? '/';
    const { namespace, name } = taken.owner.metadata;
    this.#problem(owner, 'PathConflict', `Ingress ${namespace}/${name} already serves ${what} of host ${host}`);
  }

  #addIfFree(rule: Rule): void {
    const key = keyOf(rule.owner, rule.host, rule.path);
    if (this.#rules.has(key)) return;
    this.#rules.set(key, this.#isHere(rule.owner) ? rule : { ...rule, isElsewhere: true });
  }

  #addCanaries(canaries: readonly Ingress[]): void {
    if (canaries.length === 0) return;
    const root = { text: '/', pathType: 'Prefix' };
    const mains = new Map<string, string[]>();
    for (const [key, { owner, host, path, written }] of this.#rules) {
      const shared = written ? writtenKey(owner, host, written) : keyOf(owner, host, path);
      mains.set(shared, [...(mains.get(shared) ?? []), key]);
    }
    for (const owner of canaries) {
      const { rules = [], defaultBackend: backend } = owner.spec;
      const own = new Map(
        [...this.#rulesOf(owner)].map((rule) => [writtenKey(owner, rule.host, rule.written ?? root), rule]),
      );
      const action = backend && rules.length === 0 && this.#action(owner, anyHost, '/', everyPath, backend);
      if (action)
        own.set(writtenKey(owner, anyHost, root), { owner, host: anyHost, path: everyPath, conditions: [], action });
      for (const [shared, rule] of own) {
        if (!mains.has(shared))
          this.#problem(
            owner,
            'CanaryWithoutMain',
            `no other Ingress of this namespace has the same path of host ${rule.host}`,
          );
        for (const key of mains.get(shared) ?? []) this.#addCanary(rule, key);
      }
    }
  }

  #addCanary({ owner, action: own }: Rule, mainKey: string): void {
    const main = this.#rules.get(mainKey)!;
    if (own === closed || typeof main.action.to === 'number') return;
    const { routes, otherwise } = canaryRoutes(
      { settings: settingsOf(main.owner), action: main.action },
      { settings: settingsOf(owner), action: own },
    );
    for (const { condition, action } of routes)
      this.#canaries.push({ ...main, owner, conditions: [condition], action });
    this.#rules.set(mainKey, { ...main, action: otherwise });
    this.#served.add(ownerKey(owner));
  }

  /** A server-snippet also answers for the paths that no rule has. */
  #addServerSnippet(owner: Ingress): void {
    const snippet = settingsOf(owner)['server-snippet'];
    if (snippet === undefined || annotationsOf(owner).closed) return;
    for (const host of this.#hostsOf(owner)) {
      const virtualHost = this.#virtualHosts.of(owner, host);
      const first = virtualHost.firstWith('server-snippet') ?? owner;
      const message = `host ${host} has the server-snippet of Ingress ${first.metadata.name}: this one holds only for its own paths`;
      if (settingsOf(first)['server-snippet']?.id !== snippet.id) this.#problem(owner, 'HostConflict', message);
      if (first !== owner || this.#rules.has(keyOf(owner, host, everyPath))) continue;
      const written = { owner, text: '/', pathType: 'Prefix', backend: {} };
      const action = this.#orClosed(owner, host, () => this.#withSnippets({ to: 404 }, host, written, everyPath));
      this.#addIfFree({ owner, host, path: everyPath, conditions: [], action });
    }
  }

  #addRedirects(owner: Ingress): void {
    const { settings, closed: isClosed } = annotationsOf(owner);
    if (isClosed) return;
    const { 'app-root': root, 'from-to-www-redirect': www } = settings;
    for (const host of this.#hostsOf(owner)) {
      const add = (from: string, path: PathMatch, redirect: NonNullable<Action['redirect']>): void =>
        this.#addIfFree({
          owner,
          host: from,
          path,
          conditions: [],
          action: { redirect, to: redirect.status },
          isLastResort: from !== host,
        });
      if (root !== undefined) {
        const path: PathMatch = { type: 'exact', value: '/' };
        // It comes before the rules of its namespace.
        const rule = this.#rules.get(keyOf(owner, host, path));
        if (rule?.written?.owner.metadata.namespace === owner.metadata.namespace)
          this.#rules.delete(keyOf(owner, host, path));
        add(host, path, { status: 302, location: template(`$scheme://$http_host${root}`) });
      }
      const other = wwwTwin(host);
      if (!www || host.startsWith(anyHost) || this.#isTaken(owner, other)) continue;
      if (this.#virtualHosts.of(owner, other).paths.length > 0) continue;
      if ((this.#owners.hosts.get(other) ?? owner.metadata.namespace) !== owner.metadata.namespace) continue;
      add(other, everyPath, {
        status: 308,
        location: [{ variable: 'scheme' }, `://${host}`, { variable: ':hostPort' }, { variable: 'pathAndQuery' }],
      });
    }
  }

  #addDefaults(ingresses: readonly Ingress[]): void {
    const having = ingresses.filter((ingress) => {
      const { defaultBackend, rules } = ingress.spec;
      if (!defaultBackend || !rules?.length || !annotationsOf(ingress).isTraefikClass)
        return defaultBackend !== undefined;
      this.#problem(
        ingress,
        'DefaultBackendIgnored',
        'as in Traefik, only an Ingress without rules has a defaultBackend',
      );
      return false;
    });
    const add = (owner: Ingress, host: string, isLastResort = false): void => {
      const action = this.#action(owner, host, '/', everyPath, owner.spec.defaultBackend!);
      if (action !== undefined) this.#addIfFree({ owner, host, path: everyPath, conditions: [], action, isLastResort });
    };
    for (const ingress of having) for (const host of this.#hostsOf(ingress)) add(ingress, host);
    // An Ingress that is nothing but a default backend comes first for unknown hosts, and for those of its namespace.
    const usable = having.filter(({ spec }) => spec.defaultBackend?.service !== undefined);
    const general = usable.find(({ spec }) => !spec.rules?.length) ?? usable[0];
    for (const ingress of having) {
      if (ingress === general || ingress.spec.rules?.length || !this.#isHere(ingress)) continue;
      if (this.#upstream(ingress, ingress.spec.defaultBackend!) !== undefined)
        this.#problem(ingress, 'PathConflict', 'an older Ingress is the default backend');
    }
    if (general === undefined) return;
    for (const host of new Set([anyHost, ...[...this.#rules.values()].map((rule) => rule.host)])) {
      const isOwn = host === anyHost || this.#owners.hosts.get(host) === general.metadata.namespace;
      if (isOwn && !this.#rules.has(keyOf(general, host, everyPath))) add(general, host, true);
    }
  }

  #action(ingress: Ingress, host: string, text: string, path: PathMatch, backend: IngressBackend): Action | undefined {
    if (annotationsOf(ingress).closed) return closed;
    // cert-manager may add this path to any Ingress.
    const isChallenge = challengePath.test(text);
    const written = { owner: ingress, text, pathType: undefined, backend };
    const regex = path.type === 'regex' ? path.regex : undefined;
    const where = isChallenge ? {} : destination(settingsOf(ingress), rewriteTargetOf(written), regex);
    const to = where.redirect?.status ?? this.#upstream(ingress, backend, text);
    if (to === undefined) return undefined;
    if (isChallenge) return { to };
    const ofService = traefikAnnotations(
      this.#input.references.service(`${ingress.metadata.namespace}/${backend.service?.name}`),
    );
    for (const { reason, message } of ofService.warnings) this.#problem(ingress, reason, message);
    if (ofService.closed) return closed;
    return this.#orClosed(ingress, host, () => {
      const guards = this.#guards(ingress, host);
      // A redirect takes one hop, unless it asks for credentials first.
      const needsTls =
        (!where.redirect || (guards.basicAuth ?? guards.clientAuth) !== undefined) &&
        this.#redirectsToHttps(ingress, host);
      const action = {
        ...guards,
        ...(needsTls && { httpsRedirect: { port: this.#input.httpsPort || 443 } }),
        ...(annotationsOf(ingress).isTraefikClass && { responseTimeoutMs: traefikResponseTimeoutMs }),
        ...proxyFilters({ ...ofService.settings, ...settingsOf(ingress) }, ownerKey(ingress), text),
        ...where,
        to: withBackendTls(to, ingress, this.#input.references),
      };
      return this.#withSnippets(action, host, written, path);
    });
  }

  #withSnippets(action: Action, host: string, written: WrittenPath, path: PathMatch): Action {
    const warn = (message: string): void => this.#problem(written.owner, 'UnsupportedAnnotation', message);
    return withSnippets(action, this.#virtualHosts.of(written.owner, host), written, path, warn);
  }

  /** Closes the route if `build` throws InvalidValue, or the whole host is closed. */
  #orClosed(ingress: Ingress, host: string, build: () => Action): Action {
    try {
      const { closedBy } = this.#virtualHosts.of(ingress, host);
      if (closedBy === undefined) return build();
      throw new InvalidValue(`Ingress ${closedBy.metadata.name} has a guard for the whole host that is not understood`);
    } catch (error) {
      if (!(error instanceof InvalidValue)) throw error;
      this.#problem(ingress, 'RouteClosed', `host ${host} answers 403: ${error.message}`);
      // The status is written without reading Secrets, so these do not count as closed.
      return error instanceof UnusableSecret ? { to: 403 } : closed;
    }
  }

  #redirectsToHttps(ingress: Ingress, host: string): boolean {
    const settings = settingsOf(ingress);
    if (settings['force-ssl-redirect']) return true;
    const namespace = this.#owners.hosts.get(host);
    const hasTls =
      ingress.spec.tls?.some(({ hosts }) => !hosts?.length) ||
      [host, wildcardOf(host)].some((name) => this.#tlsHosts.has(`${namespace} ${name}`));
    return hasTls && this.#input.httpsPort > 0 && (settings['ssl-redirect'] ?? classNameOf(ingress) === nginxClassName);
  }

  #guards(ingress: Ingress, host: string): Guards {
    const settings = settingsOf(ingress);
    const external = externalAuth(settings, host);
    const clientAuth = clientAuthOf(ingress, this.#virtualHosts.of(ingress, host), this.#input.references);
    const guards = {
      ...sourceRanges(settings),
      ...(clientAuth && { clientAuth }),
      ...(external && { externalAuth: external }),
    };
    const name = basicAuthSecretOf(ingress);
    if (name === undefined) return guards;
    const key = `${ingress.metadata.namespace}/${name}`;
    const secret = this.#input.references.secret(key, 'Opaque');
    const { users = [], unsupported = 0 } =
      secret === undefined ? {} : readPasswords(secret, settings['auth-secret-type']);
    const tell = (what: string): void => this.#problem(ingress, 'InvalidAuthSecret', `secret ${key} ${what}`);
    if (secret === undefined) tell('does not exist or is not of type Opaque: nobody can log in');
    else if (unsupported > 0) tell(`has ${unsupported} users whose password hash is not supported: they cannot log in`);
    else if (users.length === 0) tell('has no users: nobody can log in');
    return { ...guards, basicAuth: { realm: settings['auth-realm'] ?? '', users } };
  }

  /** What cannot be resolved answers 503 until it can: another rule must not get its requests. */
  #upstream(ingress: Ingress, backend: IngressBackend, path = '/'): Upstream | number | undefined {
    if (backend.service === undefined) {
      this.#problem(
        ingress,
        'UnsupportedBackend',
        `backends of kind ${backend.resource?.kind ?? '?'} are not supported`,
      );
      return undefined;
    }
    const { references } = this.#input;
    const wanted = backend.service.port?.name || (backend.service.port?.number ?? 0);
    const key = `${ingress.metadata.namespace}/${backend.service.name}`;
    const service = references.service(key);
    if (service === undefined) {
      this.#problem(ingress, 'ServiceNotFound', `service ${key} does not exist`);
      return 503;
    }
    const port = portOf(service, wanted);
    const { settings, isTraefikClass } = annotationsOf(ingress);
    const { protocol, doubt } = backendProtocol(settings, service, port, path, isTraefikClass);
    if (doubt) this.#problem(ingress, 'PlainHTTP', doubt);
    if (service.spec.type === 'ExternalName') {
      // Such a Service need not list its ports.
      const number = [isTraefikClass || port?.targetPort, port?.port, wanted].find(
        (value) => typeof value === 'number' && value > 0,
      );
      if (typeof number === 'number') return externalUpstream(service.spec.externalName ?? '', number, protocol);
    } else if (port !== undefined) {
      // The id is the backend's name in HAProxy's metrics.
      const id = `${key.replace('/', '_')}_${wanted}`;
      return { ...serviceUpstream(service, port, references), id, protocol };
    }
    this.#problem(ingress, 'ServicePortNotFound', `service ${key} has no port ${wanted}`);
    return 503;
  }
}
