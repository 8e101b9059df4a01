import mermaidUrl from '@mermaid-js/tiny/dist/mermaid.tiny.js?url';
import { useData } from 'vitepress';
import { defineComponent, h, onMounted, ref, watch } from 'vue';

declare const mermaid: {
  initialize(options: object): void;
  render(id: string, source: string): Promise<{ svg: string }>;
};

let loaded: Promise<unknown> | undefined;
let drawings = 0;

/** Mermaid is large, so only a page with a diagram loads it. */
const loadMermaid = (): Promise<unknown> =>
  (loaded ??= new Promise((onload, onerror) =>
    document.head.append(Object.assign(document.createElement('script'), { src: mermaidUrl, onload, onerror })),
  ));

/** Draws URL-encoded Mermaid text in the site's colours. */
export const Diagram = defineComponent({
  props: { source: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData();
    const svg = ref('');
    const draw = async (): Promise<void> => {
      await loadMermaid();
      mermaid.initialize({ startOnLoad: false, theme: isDark.value ? 'dark' : 'neutral' });
      svg.value = (await mermaid.render(`diagram-${drawings++}`, decodeURIComponent(props.source))).svg;
    };
    onMounted(draw);
    watch(isDark, draw);
    return () => h('div', { class: 'diagram', innerHTML: svg.value });
  },
});
