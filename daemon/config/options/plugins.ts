import type { OptionGroups } from './row.ts';

export const pluginOptions = {
  'Plug-ins': [
    {
      name: 'pluginDir',
      scope: 'node',
      kind: 'path',
      fallback: '',
      help: 'directory of TypeScript plug-ins on a server; all servers run them, and reload them when they change',
    },
  ],
} as const satisfies OptionGroups;
