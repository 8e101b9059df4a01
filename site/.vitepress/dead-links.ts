import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Throws if a link in the built site leads to no file or no heading. VitePress itself checks only links to pages. */
export function checkLinks(site: string, base: string): void {
  const pages = new Map(
    readdirSync(site, { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.html') && path !== '404.html')
      .map((path) => [path, readFileSync(join(site, path), 'utf8')]),
  );
  const isDead = (page: string, href: string): boolean => {
    const { protocol, pathname, hash } = new URL(href, `file://${base}${page}`);
    if (protocol !== 'file:') return false;
    const target = decodeURI(pathname.slice(base.length)) || 'index.html';
    if (hash === '') return !existsSync(join(site, target));
    return !pages.get(target)?.includes(` id="${decodeURI(hash.slice(1))}"`);
  };
  const dead = [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<a [^>]*?href="([^"]*)"/g)].flatMap(([, href]) =>
      isDead(page, href!) ? `${page}: ${href}` : [],
    ),
  );
  if (dead.length > 0) throw new Error(`dead links:\n${dead.join('\n')}`);
}
