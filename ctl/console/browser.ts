import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

/** The program that opens a page for this user; undefined where there is no desktop, or where it would run as root. */
export function browserProgram(environment: NodeJS.ProcessEnv, platform: NodeJS.Platform): string | undefined {
  if (environment['BROWSER']) return environment['BROWSER'];
  if (environment['SSH_CONNECTION'] || environment['SUDO_USER']) return undefined;
  if (platform === 'darwin') return 'open';
  return environment['DISPLAY'] || environment['WAYLAND_DISPLAY'] ? 'xdg-open' : undefined;
}

/**
 * Opens `link` through a private file that redirects to it, because every user of the host can read a command line.
 * Returns the function that removes the file.
 */
export function openBrowser(program: string, link: string, onFailure: (why: string) => void): () => void {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-console-'));
  const file = join(directory, 'open.html');
  writeFileSync(file, `<!doctype html><title>Balsa</title><meta http-equiv="refresh" content="0;url=${link}">`, {
    mode: 0o600,
  });
  spawn(program, [pathToFileURL(file).href], { stdio: 'ignore', detached: true })
    .on('error', (error) => onFailure(error.message))
    .on('exit', (code) => code && onFailure(`${program} ended with exit code ${code}`))
    .unref();
  return () => rmSync(directory, { recursive: true, force: true });
}
