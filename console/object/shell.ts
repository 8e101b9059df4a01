import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import type { Target, TerminalInput } from '../../ctl/console/protocol.ts';
import { openStream } from '../server.ts';

/** xterm.js creates style elements and has no option for their nonce, so `create` runs with one added to each. */
function withStyleNonce(create: () => void): void {
  const nonce = document.querySelector<HTMLElement>('link[nonce]')?.nonce;
  const { createElement } = document;
  document.createElement = (tag: string) =>
    Object.assign(createElement.call(document, tag), tag === 'style' ? { nonce } : {});
  try {
    create();
  } finally {
    document.createElement = createElement;
  }
}

/** A long paste is sent in parts, because the server limits a message. */
const inputParts = /.{1,16384}/gsu;

export interface ShellOptions {
  readonly pod: Target;
  readonly container: string;
  readonly screenReader: boolean;
  onEnd(error: string | undefined): void;
}

/** Draws a terminal in `host`, joined to a new shell in the container. Returns the function that ends both. */
export function startShell(host: HTMLElement, { pod, container, screenReader, onEnd }: ShellOptions): () => void {
  const { fontFamily, backgroundColor: background, color: foreground } = getComputedStyle(host);
  const terminal = new Terminal({
    fontFamily,
    fontSize: 13,
    lineHeight: 1.2,
    scrollback: 5000,
    screenReaderMode: screenReader,
    theme: { background, foreground, cursor: '#2dd4bf' },
    // A container's output must not lead the browser anywhere.
    linkHandler: { activate: () => {} },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  withStyleNonce(() => terminal.open(host));
  fit.fit();
  // Tab belongs to the shell, so Shift+Tab is the keyboard's way out.
  terminal.attachCustomKeyEventHandler(({ key, shiftKey }) => !(key === 'Tab' && shiftKey));

  const send = (message: TerminalInput): void => stream.send(message);
  const stream = openStream(
    'terminal',
    { ...pod, container, columns: terminal.cols, rows: terminal.rows },
    {
      message: (bytes) => terminal.write(new Uint8Array(bytes), () => send({ drawn: bytes.byteLength })),
      end: ({ error }) => onEnd(error),
    },
  );
  terminal.onData((text) => {
    for (const [input] of text.matchAll(inputParts)) send({ input });
  });
  terminal.onResize(({ cols: columns, rows }) => send({ columns, rows }));
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(host);
  terminal.focus();
  return () => {
    observer.disconnect();
    stream.close();
    terminal.dispose();
  };
}
