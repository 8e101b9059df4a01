import type { OptionGroups } from './row.ts';

export const notificationOptions = {
  Notifications: [
    {
      name: 'notifyUrl',
      scope: 'cluster',
      kind: 'string',
      fallback: '',
      help: 'URL that gets each lasting problem of balsactl status, and its end',
    },
    {
      name: 'notifyFormat',
      scope: 'cluster',
      kind: 'choice',
      fallback: 'json',
      choices: ['json', 'ntfy', 'slack', 'discord', 'telegram', 'email', 'alertmanager'],
      help: 'kind of receiver at --notify-url',
    },
    {
      name: 'clusterName',
      scope: 'cluster',
      kind: 'string',
      fallback: '',
      help: "the cluster's name in the title of each notification; by default that of its oldest server",
    },
    {
      name: 'heartbeatUrl',
      scope: 'cluster',
      kind: 'string',
      fallback: '',
      help: 'URL that the leader requests once a minute, so that an outside service notices a dead cluster',
    },
  ],
} as const satisfies OptionGroups;
