// Runs a kubeconfig's exec plugin, by the ExecCredential protocol of client-go.
import { spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { isatty } from 'node:tty';
import { readSingleMap } from '../../../daemon/apimachinery/yaml-reader.ts';
import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';
import { type CredentialSource, loginRetryMs } from './credential.ts';
import type { ExecConfig } from './exec-config.ts';

export interface ExecOptions {
  /** For tab completion: the plugin gets no terminal, and only this much time. */
  readonly unattendedTimeoutMs?: number;
}

interface ExecCredential {
  readonly token: string | undefined;
  readonly certificate: KeyPair | undefined;
  readonly expiresAt: number;
}

/** Long enough to log in with a browser. */
const loginTimeoutMs = 600_000;
/** With a wrong clock, each credential has expired when it arrives. One request must still use only one. */
const minLifetimeMs = 1000;

const failure = ({ command }: ExecConfig, what: string): Error => new Error(`the exec plugin ${command} ${what}`);

/**
 * Returns the plugin's standard output. It blocks, so that no request's timeout runs during the first login,
 * and so that balsactl does not read the terminal while the plugin asks for a password.
 */
function run(config: ExecConfig, { unattendedTimeoutMs }: ExecOptions): string {
  const { apiVersion, interactiveMode, cluster, installHint } = config;
  const isAttended = unattendedTimeoutMs === undefined;
  const interactive = interactiveMode !== 'Never' && isAttended && isatty(0);
  if (interactiveMode === 'Always' && !interactive)
    throw failure(config, 'has interactiveMode: Always, but standard input is not a terminal');

  const request = { kind: 'ExecCredential', apiVersion, spec: { cluster, interactive } };
  const timeout = unattendedTimeoutMs ?? loginTimeoutMs;
  const { error, status, signal, stdout } = spawnSync(config.command, config.args, {
    env: { ...process.env, ...config.env, KUBERNETES_EXEC_INFO: JSON.stringify(request) },
    stdio: [interactive ? 'inherit' : 'ignore', 'pipe', isAttended ? 'inherit' : 'ignore'],
    encoding: 'utf8',
    timeout,
    killSignal: 'SIGKILL',
  });

  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  const reasons: Record<string, string> = {
    ENOENT: `is not installed${installHint === undefined ? '' : `\nhint: ${installHint.trim()}`}`,
    EACCES: 'is not executable',
    ETIMEDOUT: `did not finish within ${timeout / 1000} s`,
    ENOBUFS: 'printed more than 1 MiB',
  };
  if (code !== undefined) throw failure(config, reasons[code] ?? `cannot be started (${code})`);
  if (status !== 0) throw failure(config, signal ? `was killed by ${signal}` : `failed with exit code ${status}`);
  return stdout;
}

/** The errors quote nothing of `output`, which may hold a credential. */
function parseOutput(config: ExecConfig, output: string): ExecCredential {
  let reply: { apiVersion?: unknown; kind?: unknown; status?: Record<string, unknown> };
  try {
    reply = readSingleMap(output, config.command, 'plain') ?? {};
  } catch {
    throw failure(config, 'printed something other than an ExecCredential in JSON');
  }
  if (reply.apiVersion !== config.apiVersion || (reply.kind ?? 'ExecCredential') !== 'ExecCredential')
    throw failure(config, `did not print an ExecCredential of ${config.apiVersion}, the kubeconfig's apiVersion`);

  const [token, cert, key, expiry] = ['token', 'clientCertificateData', 'clientKeyData', 'expirationTimestamp'].map(
    (name) => {
      const value = reply.status?.[name] ?? '';
      if (typeof value !== 'string') throw failure(config, `printed a ${name} that is not a string`);
      return value || undefined;
    },
  );
  // A plugin in Go may print the zero time, of the year 1, for a credential that does not expire.
  const expiresAt = expiry === undefined || expiry.startsWith('0001-') ? Infinity : Date.parse(expiry);
  if (Number.isNaN(expiresAt)) throw failure(config, 'printed an expirationTimestamp that is not an RFC 3339 time');
  if (token !== undefined && cert === undefined && key === undefined)
    return { token, certificate: undefined, expiresAt };
  if (cert === undefined || key === undefined)
    throw failure(config, 'must print a token, or a client certificate together with its key');

  try {
    createSecureContext({ cert, key });
    const validTo = Date.parse(new X509Certificate(cert).validTo);
    return { token, certificate: { cert, key }, expiresAt: Math.min(expiresAt, validTo) };
  } catch {
    throw failure(config, 'printed a client certificate and a key that are not a pair in PEM');
  }
}

/** Keeps the plugin's credential in memory, until it expires or the server refuses it. */
export function execPlugin(config: ExecConfig, options: ExecOptions): CredentialSource {
  let outcome: ExecCredential | Error | undefined;
  let runAgainAt = 0;
  let ignoreRefusalsUntil = 0;

  function current(): ExecCredential {
    if (outcome === undefined || Date.now() >= runAgainAt) {
      try {
        outcome = parseOutput(config, run(config, options));
        runAgainAt = Math.max(outcome.expiresAt, Date.now() + minLifetimeMs);
      } catch (error) {
        outcome = error as Error;
        runAgainAt = Date.now() + loginRetryMs;
      }
    }
    if (outcome instanceof Error) throw outcome;
    return outcome;
  }

  return {
    certificate: () => current().certificate,
    token: () => current().token,
    onRefused() {
      if (Date.now() < ignoreRefusalsUntil) return;
      ignoreRefusalsUntil = Date.now() + loginRetryMs;
      runAgainAt = 0;
    },
    refusalHint: `the exec plugin ${config.command} gave this credential: log in again, and check that the cluster accepts its issuer`,
  };
}
