import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DefaultTheme } from 'vitepress';

/** Returns a group for each section of docs/README.md, with the pages that it links to under their own titles. */
export function sidebarOf(root: string): DefaultTheme.SidebarItem[] {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8');
  const itemOf = (path: string): DefaultTheme.SidebarItem => {
    const title = /^# (.*)/m.exec(read(path))?.[1];
    if (title === undefined) throw new Error(`${path} has no title`);
    return { text: title.replaceAll('`', ''), link: `/${path}` };
  };
  const [, ...sections] = read('docs/README.md').split(/^## /m);
  return sections.map((section, index) => ({
    text: section.slice(0, section.indexOf('\n')),
    collapsed: index > 0,
    items: [...section.matchAll(/\]\(([^)#]+\.md)/g)].map(([, target]) => itemOf(join('docs', target!))),
  }));
}
