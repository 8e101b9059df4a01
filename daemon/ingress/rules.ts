/** Decides which Ingress of a namespace gets each host and path: rules, redirects, default backends and canaries. */
import type { EntryPoint } from '../apimachinery/balsa/traefik-annotations.ts';
import type { Ingress } from '../apimachinery/types/networking-v1.ts';
import { isGuarded, pathKey } from '../haproxy/route-lookup.ts';
import { type Action, anyHost, type Condition, InvalidValue, type PathMatch } from '../haproxy/routing.ts';
import { destination } from './actions.ts';
import { annotationsOf, settingsOf } from './annotations.ts';
import { upstreamOf } from './backends.ts';
import { canaryRoutes, isCanary } from './canaries.ts';
import { wwwTwin } from './certificates.ts';
import { closed, hasEntryPoint } from './entry-points.ts';
import { wildcardOf } from './host-owners.ts';
import { template } from './nginx-variables.ts';
import { literalStart, looksLikeRegex, matchOfStart, type WrittenPath } from './paths.ts';
import { RuleActions } from './rule-actions.ts';
import type { RuleContext } from './rule-context.ts';
import { hostKey, pathsOf } from './virtual-hosts.ts';

export interface Rule {
  readonly owner: Ingress;
  /** As the Ingress writes it, or `*`. */
  readonly host: string;
  readonly path: PathMatch;
  readonly written?: WrittenPath;
  readonly isLastResort?: boolean;
  /** True if the rule's Ingress does not have the entry point for which the rule is built. */
  readonly isElsewhere?: boolean;
  readonly conditions: readonly Condition[];
  readonly action: Action;
}

interface Rules {
  /** In the order in which they are tried. */
  readonly rules: readonly Rule[];
  /** The canaries that have a main rule. */
  readonly canaries: readonly Ingress[];
}

const everyPath: PathMatch = { type: 'prefix', value: '/' };

/** Conflicts between namespaces are left to `withoutTakeovers`. */
const keyOf = (owner: Ingress, host: string, path: PathMatch): string =>
  `${owner.metadata.namespace} ${host} ${pathKey(path)}`;
const upstreamId = ({ to }: Action): string | number => (typeof to === 'number' ? to : to.id);

/** Equal for a canary's path and its main one's, whatever their annotations make of them. */
const writtenKey = (owner: Ingress, host: string, { text, pathType }: Pick<WrittenPath, 'text' | 'pathType'>): string =>
  keyOf(owner, host, { type: pathType === 'Exact' ? 'exact' : 'prefix', value: text });

/** Among one namespace's expressions of the same length, ingress-nginx tries the last in the alphabet first: `/v1` before `/.*`. */
function inMatchOrder(rules: readonly Rule[]): Rule[] {
  const groups = Map.groupBy(rules, ({ owner, host, path }) =>
    path.type === 'regex' ? `${owner.metadata.namespace} ${host} ${path.length}` : '',
  );
  const byText = ({ written: a }: Rule, { written: b }: Rule): number =>
    Number((a?.text ?? '') < (b?.text ?? '')) - Number((a?.text ?? '') > (b?.text ?? ''));
  return [...groups].flatMap(([key, group]) => (key === '' ? group : group.sort(byText)));
}

export const rulesAt = (entryPoint: EntryPoint, context: RuleContext): Rules =>
  new RuleTable(entryPoint, context).build();

class RuleTable {
  readonly #entryPoint: EntryPoint;
  readonly #context: RuleContext;
  readonly #actions: RuleActions;
  readonly #rules = new Map<string, Rule>();
  readonly #canaries: Rule[] = [];
  readonly #servedCanaries: Ingress[] = [];

  constructor(entryPoint: EntryPoint, context: RuleContext) {
    this.#entryPoint = entryPoint;
    this.#context = context;
    this.#actions = new RuleActions(context);
  }

  /** An Ingress without the entry point gets the paths that no other has, so that their requests do not fall to a wider rule. */
  build(): Rules {
    const here = this.#context.ingresses.filter((ingress) => this.#isHere(ingress));
    const elsewhere = this.#context.ingresses.filter((ingress) => !this.#isHere(ingress));
    // Without the setting, age alone decides: an Ingress that has lost its path must not be published on the other port.
    const ordered = this.#context.settings?.traefikClass ? [...here, ...elsewhere] : this.#context.ingresses;
    const main = ordered.filter((ingress) => !isCanary(ingress));
    for (const ingress of main) for (const rule of this.#rulesOf(ingress)) this.#add(rule);
    // Redirects are added last, so that the paths of any Ingress's rules take precedence.
    for (const ingress of main) this.#addRedirects(ingress);
    this.#addDefaults(main);
    this.#addCanaries(here.filter(isCanary));
    for (const ingress of main) this.#addServerSnippet(ingress);
    for (const ingress of main) this.#addPathless(ingress);
    return { rules: inMatchOrder([...this.#canaries, ...this.#rules.values()]), canaries: this.#servedCanaries };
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
      const action = this.#actions.ofPath(owner, host, '/', everyPath, {});
      if (action) this.#addIfFree({ owner, host, path: everyPath, conditions: [], action, isLastResort: true });
    }
  }

  #isTaken(ingress: Ingress, host: string): boolean {
    const { exclusive, hosts } = this.#context.owners;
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
        this.#context.report(
          owner,
          'HostConflict',
          `host ${host} belongs to namespace ${this.#context.owners.hosts.get(host)}`,
        );
        continue;
      }
      for (const written of pathsOf(owner, rule))
        for (const path of this.#matchesOf(host, written)) {
          const action = this.#actions.ofPath(owner, host, written.text, path, written.backend);
          if (action !== undefined) yield { owner, host, path, written, conditions: [], action };
        }
    }
  }

  #matchesOf(host: string, written: WrittenPath): PathMatch[] {
    const { owner, text } = written;
    const matches = this.#context.virtualHosts.of(owner, host).matchesOf(written);
    if (matches instanceof InvalidValue) {
      this.#context.report(owner, 'InvalidPath', matches.message);
      if (looksLikeRegex(text) && !settingsOf(owner).canary) this.#closeIfGuarded(host, written);
      return [];
    }
    if (looksLikeRegex(text) && matches[0]?.type !== 'regex' && !settingsOf(owner).canary) {
      const annotation = annotationsOf(owner).isTraefikClass
        ? 'traefik.ingress.kubernetes.io/router.pathmatcher to PathRegexp'
        : 'nginx.ingress.kubernetes.io/use-regex';
      const advice = `If it is meant as a regular expression, set the annotation ${annotation}`;
      this.#context.report(
        owner,
        'LiteralPath',
        `path ${JSON.stringify(text.slice(0, 200))} is matched as text. ${advice}`,
      );
    }
    return matches;
  }

  /** The requests of a guarded path that cannot be matched must not fall to an open one. */
  #closeIfGuarded(host: string, written: WrittenPath): void {
    const { owner, text, backend } = written;
    const action = this.#actions.ofPath(owner, host, '/', everyPath, backend);
    if (action === undefined || !(isGuarded({ action }) || action.script?.refuses)) return;
    const what = `the paths of host ${host} that start with ${literalStart(text)}`;
    this.#context.report(owner, 'RouteClosed', `a guarded path is invalid, so ${what} answer 403`);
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
    this.#context.report(owner, 'PathConflict', `Ingress ${namespace}/${name} already serves ${what} of host ${host}`);
  }

  #addIfFree(rule: Rule): void {
    const key = keyOf(rule.owner, rule.host, rule.path);
    if (this.#rules.has(key)) return;
    this.#rules.set(key, this.#isHere(rule.owner) ? rule : { ...rule, isElsewhere: true });
  }

  #addCanaries(canaries: readonly Ingress[]): void {
    if (canaries.length === 0) return;
    const root = { text: '/', pathType: 'Prefix' };
    const mains = Map.groupBy(this.#rules, ([, { owner, host, path, written }]) =>
      written ? writtenKey(owner, host, written) : keyOf(owner, host, path),
    );
    for (const owner of canaries) {
      const { rules = [], defaultBackend: backend } = owner.spec;
      const own = new Map(
        [...this.#rulesOf(owner)].map((rule) => [writtenKey(owner, rule.host, rule.written ?? root), rule]),
      );
      const action = backend && rules.length === 0 && this.#actions.ofPath(owner, anyHost, '/', everyPath, backend);
      if (action)
        own.set(writtenKey(owner, anyHost, root), { owner, host: anyHost, path: everyPath, conditions: [], action });
      for (const [shared, rule] of own) {
        if (!mains.has(shared))
          this.#context.report(
            owner,
            'CanaryWithoutMain',
            `no other Ingress of this namespace has the same path of host ${rule.host}`,
          );
        for (const [key] of mains.get(shared) ?? []) this.#addCanary(rule, key);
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
    this.#servedCanaries.push(owner);
  }

  /** A server-snippet also answers for the paths that no rule has. */
  #addServerSnippet(owner: Ingress): void {
    const snippet = settingsOf(owner)['server-snippet'];
    if (snippet === undefined || annotationsOf(owner).closed) return;
    for (const host of this.#hostsOf(owner)) {
      const virtualHost = this.#context.virtualHosts.of(owner, host);
      const first = virtualHost.firstWith('server-snippet') ?? owner;
      const message = `host ${host} has the server-snippet of Ingress ${first.metadata.name}: this one applies only to its own paths`;
      if (settingsOf(first)['server-snippet']?.id !== snippet.id) this.#context.report(owner, 'HostConflict', message);
      if (first !== owner || this.#rules.has(keyOf(owner, host, everyPath))) continue;
      const action = this.#actions.ofServerSnippet(owner, host, everyPath);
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
      if (this.#context.virtualHosts.of(owner, other).paths.length > 0) continue;
      if ((this.#context.owners.hosts.get(other) ?? owner.metadata.namespace) !== owner.metadata.namespace) continue;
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
      this.#context.report(
        ingress,
        'DefaultBackendIgnored',
        'as in Traefik, only an Ingress without rules has a defaultBackend',
      );
      return false;
    });
    const add = (owner: Ingress, host: string, isLastResort = false): void => {
      const action = this.#actions.ofPath(owner, host, '/', everyPath, owner.spec.defaultBackend!);
      if (action !== undefined) this.#addIfFree({ owner, host, path: everyPath, conditions: [], action, isLastResort });
    };
    for (const ingress of having) for (const host of this.#hostsOf(ingress)) add(ingress, host);
    // An Ingress that is nothing but a default backend comes first for unknown hosts, and for those of its namespace.
    const usable = having.filter(({ spec }) => spec.defaultBackend?.service !== undefined);
    const general = usable.find(({ spec }) => !spec.rules?.length) ?? usable[0];
    for (const ingress of having) {
      if (ingress === general || ingress.spec.rules?.length || !this.#isHere(ingress)) continue;
      if (upstreamOf(this.#context, ingress, ingress.spec.defaultBackend!) !== undefined)
        this.#context.report(ingress, 'PathConflict', 'an older Ingress is the default backend');
    }
    if (general === undefined) return;
    for (const host of new Set([anyHost, ...[...this.#rules.values()].map((rule) => rule.host)])) {
      const isOwn = host === anyHost || this.#context.owners.hosts.get(host) === general.metadata.namespace;
      if (isOwn && !this.#rules.has(keyOf(general, host, everyPath))) add(general, host, true);
    }
  }
}
