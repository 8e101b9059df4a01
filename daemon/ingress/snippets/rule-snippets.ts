/** Which snippets hold for a rule, and what they add to its action. */
import { isDeepStrictEqual } from 'node:util';
import { pathRank } from '../../haproxy/route-lookup.ts';
import { type Action, InvalidValue, type PathMatch } from '../../haproxy/routing.ts';
import { annotationsOf } from '../annotations.ts';
import { asRegex, rewriteTargetOf, type WrittenPath } from '../paths.ts';
import type { VirtualHost } from '../virtual-hosts.ts';
import { rewritesPath, type ScriptInput, scriptOf } from './script.ts';
import type { Snippet } from './snippet.ts';
import { translateDirectives } from './translate.ts';

/** Each rule of a host whose snippet rewrites compares the new path with all the others. */
const maxPaths = 100;

function rankedPaths(host: VirtualHost, own: WrittenPath, match: PathMatch): ReturnType<ScriptInput['paths']> {
  if (host.paths.length > maxPaths) throw new InvalidValue(`a snippet rewrites among more than ${maxPaths} paths`);
  const others = host.paths.flatMap((other) => {
    const matches = host.matchesOf(other);
    const isSame = other.owner === own.owner && isDeepStrictEqual(other.backend, own.backend);
    return matches instanceof InvalidValue ? [] : matches.map((path) => ({ path, isSame }));
  });
  return [{ path: match, isSame: true }, ...others.reverse()]
    .sort((a, b) => pathRank(a.path) - pathRank(b.path))
    .map(({ path, isSame }) => ({ matches: asRegex(path), isSame }));
}

function variablesOf(
  { clientAuth }: Action,
  host: VirtualHost,
  { owner, backend }: WrittenPath,
): ScriptInput['variables'] {
  // Only a route that verifies clients replaces these headers.
  const ofClient = (name: string) => clientAuth && ({ field: 'header', name: `ssl-client-${name}` } as const);
  return {
    namespace: owner.metadata.namespace ?? '',
    ingress_name: owner.metadata.name ?? '',
    service_name: backend.service?.name ?? '',
    service_port: String(backend.service?.port?.name || (backend.service?.port?.number ?? '')),
    server_name: host.name,
    ssl_client_verify: ofClient('verify') ?? 'NONE',
    ssl_client_s_dn: ofClient('subject-dn') ?? '',
    ssl_client_i_dn: ofClient('issuer-dn') ?? '',
    ssl_client_escaped_cert: ofClient('cert') ?? '',
  };
}

/** Snippets that cannot be joined are left out with a warning. Throws InvalidValue instead if one may guard. */
export function withSnippets(
  action: Action,
  host: VirtualHost,
  path: WrittenPath,
  match: PathMatch,
  warn: (message: string) => void,
): Action {
  const { owner, backend } = path;
  const { settings } = annotationsOf(owner);
  const first = annotationsOf(host.firstWith('server-snippet') ?? owner).settings['server-snippet'];
  const own = settings['server-snippet'];
  const isSnippet = (value: unknown): value is Snippet => typeof value === 'object';
  const ofHost = [first, own?.id === first?.id ? undefined : own].filter(isSnippet);
  // A rule without a backend exists only for the host's snippet.
  const ofPath = backend.service
    ? [settings['upstream-vhost'], settings['x-forwarded-prefix'], settings['configuration-snippet']].filter(isSnippet)
    : [];
  const all = [...ofHost, ...ofPath];
  if (all.length === 0) return action;
  try {
    return withScript(action, host, path, match, { ofHost, ofPath });
  } catch (error) {
    if (!(error instanceof InvalidValue) || all.some(({ mayGuard }) => mayGuard)) throw error;
    warn(`snippets are ignored on host ${host.name}: ${error.message}`);
    return action;
  }
}

function withScript(
  action: Action,
  host: VirtualHost,
  path: WrittenPath,
  match: PathMatch,
  { ofHost, ofPath }: Record<'ofHost' | 'ofPath', Snippet[]>,
): Action {
  const { settings } = annotationsOf(path.owner);
  const all = [...ofHost, ...ofPath];
  // rewrite-target is the last rewrite of its location, and sees what the others have made of the path.
  const { rewrite, externalAuth, ...rest } = action;
  const target = rewrite && all.some(rewritesPath) ? rewriteTargetOf(path) : undefined;
  if (target !== undefined) {
    const last = translateDirectives([{ name: 'rewrite', args: [`(?i)${path.text}`, target, 'break'] }], 'path');
    if (last.refusals[0]) throw new InvalidValue(`rewrite-target ${last.refusals[0].why}`);
    ofPath.push(last);
  }
  const script = scriptOf({
    ofHost,
    ofPath,
    variables: variablesOf(action, host, path),
    regex: match.type === 'regex' ? match.regex : undefined,
    hasAllowList: (settings['allowlist-source-range'] ?? settings['whitelist-source-range']) !== undefined,
    paths: () => rankedPaths(host, path, match),
  });
  const passCertificate = all.some(({ reads }) => reads.has('ssl_client_escaped_cert'));
  return {
    ...rest,
    ...(rest.clientAuth && passCertificate && { clientAuth: { ...rest.clientAuth, passCertificate } }),
    ...(rewrite && target === undefined && { rewrite }),
    ...(externalAuth && { externalAuth: { ...externalAuth, kept: all.flatMap(({ authHeaders }) => authHeaders) } }),
    maxHeaderBytes: Math.max(...[action, ...all].map(({ maxHeaderBytes = 0 }) => maxHeaderBytes)),
    script,
  };
}
