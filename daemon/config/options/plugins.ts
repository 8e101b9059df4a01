import type { OptionGroups } from './row.ts';

export const pluginOptions = {
  'Plug-ins': [
    {
      name: 'pluginDir',
      scope: 'node',
      kind: 'path',
      fallback: '',
      help: 'directory of TypeScript plug-ins that a server runs, and reloads when they change',
    },
  ],
} as const satisfies OptionGroups;
