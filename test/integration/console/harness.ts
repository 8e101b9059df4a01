import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import type { Namespace } from '../../harness/namespace.ts';
import { builtPrograms } from '../../harness/test-node.ts';

/** Text that would run, and add elements, if a page took it for HTML. */
export const markup = '<img src=x onerror=alert(1)><script>alert(2)</script>';

export interface RunningConsole {
  readonly pid: number;
  /** The first link that it printed. */
  readonly link: string;
  readonly origin: string;
  newLink(): Promise<string>;
  /** Resolves with the exit code. */
  stop(): Promise<number | null>;
}

/** Runs the built balsactl with `args`, on this host or in `namespace`, until it has printed a link. */
export async function startConsole(
  args: readonly string[],
  { namespace, env }: { namespace?: Namespace; env?: NodeJS.ProcessEnv } = {},
): Promise<RunningConsole> {
  const command = [...builtPrograms.balsactl, ...args];
  const [program, all] = namespace?.enter(command) ?? [command[0]!, command.slice(1)];
  const { BROWSER: _, DISPLAY: __, WAYLAND_DISPLAY: ___, ...inherited } = process.env;
  const child = spawn(program, all, { stdio: ['ignore', 'pipe', 'pipe'], env: { ...inherited, ...env } });
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => {
    errors += chunk;
  });
  const ended = once(child, 'close');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const nextLink = async (): Promise<string> => {
    const { done, value } = await lines.next();
    if (!done) return value;
    await ended;
    throw new Error(`balsactl ended with ${child.exitCode}: ${errors}`);
  };
  const link = await nextLink();
  return {
    pid: child.pid!,
    link,
    origin: new URL(link).origin,
    newLink() {
      child.kill('SIGUSR2');
      return nextLink();
    },
    async stop() {
      child.kill('SIGINT');
      await ended;
      return child.exitCode;
    },
  };
}

/** Starts the chromium that is on PATH, on this host or in `namespace`. */
export async function startChromium(namespace?: Namespace): Promise<Browser> {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-chromium-'));
  const executablePath = join(directory, 'chromium');
  const command = (namespace?.enter(['chromium']) ?? ['chromium']).flat();
  writeFileSync(executablePath, `#!/bin/sh\nexec ${command.join(' ')} "$@"\n`, { mode: 0o755 });
  const args = ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  return chromium.launch({ executablePath, args }).finally(() => rmSync(directory, { recursive: true }));
}

export interface WatchedPage {
  readonly page: Page;
  /** Uncaught errors, CSP violations, dialogs, and requests to any other host. */
  readonly faults: string[];
}

/** Opens `link` in a new browser profile. */
export async function openPage(
  browser: Browser,
  link: string,
  options: BrowserContextOptions = {},
): Promise<WatchedPage> {
  const context = await browser.newContext({ viewport: { width: 1360, height: 820 }, ...options });
  context.setDefaultTimeout(90_000 * Number(process.env['BALSA_LAB_SLOWNESS'] ?? 1));
  const page = await context.newPage();
  const faults: string[] = [];
  page.on('pageerror', (error) => faults.push(error.stack ?? error.message));
  page.on('dialog', (dialog) => faults.push(`dialog: ${dialog.message()}`));
  page.on('request', (request) => /^(file:|http:\/\/127\.0\.0\.1:)/.test(request.url()) || faults.push(request.url()));
  // Chromium also logs each refusal and each lost connection, which the page handles.
  const isHandled = /^(Failed to load resource|WebSocket connection to)/;
  page.on(
    'console',
    (message) => message.type() === 'error' && !isHandled.test(message.text()) && faults.push(message.text()),
  );
  await page.goto(link);
  return { page, faults };
}
