// Tries the services outside the cluster that new settings name, before those settings replace ones that work. A wrong
// address or password would otherwise show only when a backup, an alert, a login or a renewal is needed.
import type { ReceiverAnswer } from '../../proto/generated/balsa/control/v1/settings.ts';
import { newPrivateKey } from '../acme/account.ts';
import { AcmeRequests } from '../acme/acme-requests.ts';
import { openIdConnect } from '../api/authentication/openid-connect.ts';
import { ReviewWebhook } from '../api/authentication/review-webhook.ts';
import { parseAuthorizationConfig } from '../api/authorization/authorization-config.ts';
import type { KubeconfigContext } from '../client/kubeconfig.ts';
import { parseBackupConfig } from '../config/backup-config.ts';
import { type Config, kebab } from '../config/options.ts';
import { ConfigError } from '../config/parse.ts';
import { testReceivers } from '../health/notifications/receiver.ts';
import { unlessAborted } from '../lib/bounded-wait.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Resolved } from '../settings/server-values.ts';
import { ProxyAgent } from '../transport/http/proxy-agent.ts';
import { tryRepository } from '../volumes/backups/leader/index.ts';
import { accessOf } from './api-access.ts';
import { authenticationConfigOf, parseFileOf } from './check-settings.ts';

export interface TrialContext {
  /** Names the cluster in a test message. */
  readonly cluster: Parameters<typeof testReceivers>[1];
  readonly readBackupState: Parameters<typeof tryRepository>[1];
}

interface Trial {
  /** A change of any of these needs the trial. */
  readonly options: readonly (keyof Config)[];
  /** Rejects if the service does not work. Does nothing if the settings name none. */
  run(settings: Resolved, context: TrialContext, signal: AbortSignal): Promise<ReceiverAnswer[] | undefined>;
}

/** restic takes half a minute to give up on a storage. */
const timeoutMs = 60_000;
const webhookTimeoutMs = 10_000;

const receiverTrial = (options: Trial['options'], without: Partial<Config>): Trial => ({
  options,
  async run({ config }, { cluster }, signal) {
    const answers = await testReceivers({ ...config, ...without }, cluster, signal);
    for (const { isAccepted, answer } of answers) if (!isAccepted) throw new Error(answer);
    return answers;
  },
});

/** Any verdict will do: the question is whether the webhook answers this server. */
async function askWebhook(target: KubeconfigContext, apiVersion: string, kind: string, spec: object): Promise<void> {
  const review = { apiVersion, kind, metadata: {}, spec, status: undefined };
  await new ReviewWebhook(target, () => 0, webhookTimeoutMs).ask(review);
}

const accessOptionsOf = ({ config }: Resolved) => accessOf({ ...config, oidcCaFile: '' });

/** The trial of the repository is the last, because it may create one. */
const trials: readonly Trial[] = [
  {
    options: ['oidcIssuerUrl', 'oidcCaFile'],
    async run(settings) {
      const issuer = accessOptionsOf(settings).openIdConnect;
      const ca = parseFileOf(settings, 'oidcCaFile', String);
      if (issuer !== undefined) await openIdConnect({ ...issuer, ...(ca && { ca }) }).probe();
    },
  },
  {
    options: ['authenticationConfig'],
    async run(settings) {
      await Promise.all(authenticationConfigOf(settings)?.issuers.map((issuer) => issuer.probe()) ?? []);
    },
  },
  {
    options: ['authenticationTokenWebhookConfigFile'],
    async run(settings) {
      const { tokenWebhook } = accessOptionsOf(settings);
      if (tokenWebhook)
        await askWebhook(tokenWebhook, 'authentication.k8s.io/v1', 'TokenReview', { token: 'balsa-test' });
    },
  },
  {
    options: ['authorizationWebhookConfigFile', 'authorizationConfig'],
    async run(settings) {
      const { accessWebhook } = accessOptionsOf(settings);
      const configured = parseFileOf(settings, 'authorizationConfig', parseAuthorizationConfig) ?? [];
      const webhooks = [
        ...configured.filter((entry) => typeof entry !== 'string'),
        ...(accessWebhook ? [{ target: accessWebhook, version: 'v1' }] : []),
      ];
      const spec = { user: 'system:anonymous', nonResourceAttributes: { verb: 'get', path: '/version' } };
      for (const { target, version } of webhooks)
        await askWebhook(target, `authorization.k8s.io/${version}`, 'SubjectAccessReview', spec);
    },
  },
  {
    options: ['acmeEmail', 'acmeServer', 'acmeCaFile'],
    async run(settings, _, signal) {
      const { acmeEmail, acmeServer: server } = settings.config;
      if (acmeEmail === '') return;

      // Only the directory is read, because a login would change the address of the cluster's account.
      const agent = new ProxyAgent({ ca: parseFileOf(settings, 'acmeCaFile', String) });
      await new AcmeRequests({ server, accountKey: newPrivateKey(), agent, signal }).directory();
    },
  },
  receiverTrial(['notifyUrl', 'notifyFormat'], { heartbeatUrl: '' }),
  receiverTrial(['heartbeatUrl'], { notifyUrl: '' }),
  {
    options: ['backupConfig'],
    async run(settings, { readBackupState }, signal) {
      const backups = parseFileOf(settings, 'backupConfig', parseBackupConfig);
      if (backups !== undefined) await tryRepository(backups, readBackupState, signal);
    },
  },
];

/** Returns what the receivers of test messages have answered. Throws ConfigError for the first trial that fails. */
export async function trySettings(
  settings: Resolved,
  changed: readonly string[],
  context: TrialContext,
): Promise<ReceiverAnswer[]> {
  const answers: ReceiverAnswer[] = [];
  for (const { options, run } of trials) {
    const tried = options.filter((name) => changed.includes(name));
    if (tried.length === 0) continue;

    const signal = AbortSignal.timeout(timeoutMs);
    try {
      answers.push(...((await unlessAborted(run(settings, context, signal), signal)) ?? []));
    } catch (error) {
      const reason = signal.aborted ? `no answer within ${timeoutMs / 1000} s` : errorMessage(error);
      throw new ConfigError(
        `nothing was changed, because the test of ${tried.map(kebab).join(' and ')} has failed: ${reason}. To store the setting untested, add --force`,
      );
    }
  }
  return answers;
}
