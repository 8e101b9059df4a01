import type { OptionGroups } from './row.ts';

export const pluginOptions = {
  Plugins: [
    {
      name: 'pluginDir',
      scope: 'node',
      kind: 'path',
      fallback: '',
      help: 'directory of TypeScript plugins on a server; all servers run them, and reload them when they change',
    },
  ],
} as const satisfies OptionGroups;
