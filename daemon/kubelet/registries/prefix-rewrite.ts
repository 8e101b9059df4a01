// Only k3s's fork of containerd rewrites images' names. A rewrite that puts a path before the name is an endpoint with that path.

export interface PrefixRewrite {
  /** Without a slash at either end. */
  readonly prefix: string;
  /** The pattern matches every name. */
  readonly isForAll: boolean;
}

/** Text before the group, and within it: `^rancher/(.*)`, `^(rancher/.*)$`, `(.+)`. */
const patternForm = /^(\^?)([\w/.-]*)\((\^?)([\w/.-]*?)\.[*+]\$?\)\$?$/;

/** Undefined if the rewrite does anything else. */
export function prefixRewriteOf(pattern: string, replacement: string): PrefixRewrite | undefined {
  if (pattern === '^') return prefixRewriteOf('(.*)', `${replacement}$1`);
  if (/^\^?\.[*+]\$?$/.test(pattern)) return prefixRewriteOf('(.*)', replacement.replace(/\$(0|\{0\})$/, '$$1'));
  const [, outerAnchor, before, innerAnchor, within] = patternForm.exec(pattern.replace(/\\([./-])/g, '$1')) ?? [];
  const [, start] = /^([\w/.-]*)\$(?:1|\{1\})$/.exec(replacement) ?? [];
  if (before === undefined || start === undefined || !start.endsWith(before)) return undefined;
  const isForAll = before === '' && within === '';
  const prefix = start.slice(0, start.length - before.length);
  if (!(isForAll || outerAnchor || innerAnchor) || !/^(\w[\w.-]*\/)*$/.test(prefix)) return undefined;
  return { prefix: prefix.slice(0, -1), isForAll };
}
