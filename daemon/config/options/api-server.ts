import { defaultAdmissionPlugins, optionalAdmissionPlugins, requiredAdmissionPlugins } from '../admission-plugins.ts';
import type { OptionGroups } from './row.ts';

export const apiServerOptions = {
  'API server': [
    {
      name: 'maxRequestsInflight',
      kind: 'integer',
      fallback: 400,
      help: 'added to --max-mutating-requests-inflight to give the concurrency limit that API Priority and Fairness divides',
    },
    { name: 'maxMutatingRequestsInflight', kind: 'integer', fallback: 200, help: 'added to --max-requests-inflight' },
    {
      name: 'maxStoredBytes',
      kind: 'string',
      fallback: '',
      help: 'total size of stored objects, such as 200Mi, above which creates are refused; if unset, an eighth of the heap',
    },
    {
      name: 'historyRetention',
      kind: 'duration',
      fallback: '24h0m0s',
      help: 'how long changes of objects are kept for balsactl history and trace; 0s keeps none',
    },
    {
      name: 'historyMaxBytes',
      kind: 'string',
      fallback: '256Mi',
      help: 'disk space for those changes, above which the oldest are dropped',
    },
    {
      name: 'requestTimeout',
      kind: 'duration',
      fallback: '1m0s',
      help: 'timeout of API requests, except long-running ones such as watches',
    },
    {
      name: 'shutdownDelayDuration',
      kind: 'duration',
      fallback: '0s',
      help: 'how long the API keeps serving at shutdown after /readyz starts to fail',
    },
    {
      name: 'enableAdmissionPlugins',
      kind: 'list',
      fallback: [],
      choices: [...optionalAdmissionPlugins, ...requiredAdmissionPlugins, ...defaultAdmissionPlugins],
      help: `admission plug-ins to enable besides the default ones: ${optionalAdmissionPlugins.join(', ')}`,
    },
    {
      name: 'disableAdmissionPlugins',
      kind: 'list',
      fallback: [],
      choices: [...defaultAdmissionPlugins, ...optionalAdmissionPlugins],
      help: 'default admission plug-ins to turn off, such as DefaultStorageClass; NodeRestriction is always on',
    },
    {
      name: 'admissionControlConfigFile',
      kind: 'path',
      fallback: '',
      help: 'AdmissionConfiguration file, with the defaults and exemptions of PodSecurity and the limits of EventRateLimit',
    },
    {
      name: 'auditPolicyFile',
      kind: 'path',
      fallback: '',
      help: 'audit policy file (audit.k8s.io/v1 Policy); if unset, nothing is audited',
    },
    {
      name: 'auditLogPath',
      kind: 'path',
      fallback: '',
      help: 'audit log file; if unset, audit.log in the data directory',
    },
    {
      name: 'auditLogMaxsize',
      kind: 'integer',
      fallback: 0,
      help: 'size in MiB at which the audit log is rotated; with 0, 100 if backups are limited in number or age, and otherwise never',
    },
    { name: 'auditLogMaxbackup', kind: 'integer', fallback: 0, help: 'rotated audit logs to keep; 0 keeps all' },
    { name: 'auditLogMaxage', kind: 'integer', fallback: 0, help: 'days to keep rotated audit logs; 0 keeps all' },
    {
      name: 'encryptionProviderConfig',
      kind: 'path',
      fallback: '',
      help: 'EncryptionConfiguration file for encryption at rest; if unset, `balsactl secrets-encrypt` manages the encryption of Secrets',
    },
  ],
} as const satisfies OptionGroups;
