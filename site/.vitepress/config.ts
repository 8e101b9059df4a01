// npm run docs: builds the manual's Markdown into a static site in dist/site/.
import { fileURLToPath } from 'node:url';
import { slug } from 'github-slugger';
import { defineConfig, type Plugin } from 'vitepress';
import { checkLinks } from './dead-links.ts';
import { copyExamples, plainMarkdown } from './plain-markdown.ts';
import { sidebarOf } from './sidebar.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** Each page becomes a module that imports Vue, but the pages are not below this package's node_modules. */
const vueOfThisPackage: Plugin = {
  name: 'vue-of-this-package',
  resolveId(id, importer) {
    const isOutside = /^vue(\/|$)/.test(id) && importer?.includes('.md');
    return isOutside ? this.resolve(id, fileURLToPath(import.meta.url)) : undefined;
  },
};

export default defineConfig({
  title: 'Balsa',
  description: 'A Kubernetes-compatible cluster in one daemon',
  srcDir: root,
  srcExclude: ['{build,native,test}/**'],
  outDir: `${root}dist/site`,
  rewrites: { 'README.md': 'index.md' },
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // One file for the navigation, instead of a copy in each page.
  metaChunk: true,
  markdown: {
    html: false,
    linkify: false,
    attrs: { disable: true },
    anchor: { slugify: (heading) => slug(heading) },
    config: plainMarkdown,
  },
  themeConfig: {
    nav: [
      { text: 'Manual', link: '/docs/README' },
      { text: 'Changelog', link: '/CHANGELOG' },
    ],
    sidebar: sidebarOf(root),
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true } },
  },
  vite: { plugins: [vueOfThisPackage], build: { chunkSizeWarningLimit: 2000 } },
  buildEnd({ outDir, site }) {
    copyExamples(root, outDir);
    checkLinks(outDir, site.base);
  },
});
