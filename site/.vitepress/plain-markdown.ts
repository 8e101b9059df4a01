// Makes VitePress read the pages as a forge does, so that they need no syntax of its own.
import { cpSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { MarkdownRenderer } from 'vitepress';

const examples = 'docs/examples';

/** Returns the site's address for a link in a page of `directory`. */
function siteLink(directory: string, href: string): string {
  const [path = '', anchor] = href.split(/(?=#)/);
  const target = join(directory, path);
  if (target === 'README.md') return `/${anchor ?? ''}`;
  return target.startsWith(`${examples}/`) ? `${path}.txt` : href;
}

export function plainMarkdown(markdown: MarkdownRenderer): void {
  markdown.core.ruler.before('normalize', 'comments', (state) => {
    state.src = state.src.replace(/^<!--.*-->$/gm, '');
  });
  markdown.core.ruler.push('plain-markdown', ({ tokens, env }) => {
    for (const token of tokens.flatMap((block) => [block, ...(block.children ?? [])])) {
      // Only a fenced block gets a frame and a button to copy it.
      if (token.type === 'code_block') token.type = 'fence';
      // Otherwise Vue evaluates `{{ .Name }}`.
      if (token.type === 'code_inline') token.attrSet('v-pre', '');
      if (token.type === 'link_open')
        token.attrSet('href', siteLink(dirname(env.relativePath ?? ''), token.attrGet('href')!));
    }
  });
  const fence = markdown.renderer.rules.fence!;
  markdown.renderer.rules.fence = (tokens, index, ...rest) => {
    const { info, content } = tokens[index]!;
    return info === 'mermaid' ? `<Diagram source="${encodeURIComponent(content)}" />` : fence(tokens, index, ...rest);
  };
}

/** Copies the examples as text files, because web servers take `.ts` for a video. */
export function copyExamples(root: string, site: string): void {
  for (const name of readdirSync(join(root, examples), { recursive: true, encoding: 'utf8' }))
    if (name.includes('.')) cpSync(join(root, examples, name), join(site, examples, `${name}.txt`));
}
