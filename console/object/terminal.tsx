import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Check, Failure } from '../parts.tsx';
import type { ContainerProps } from './container-choice.tsx';
import { startShell } from './shell.ts';

/** A shell starts only at the press of a button: following a link must run nothing. */
export function Terminal({ pod, container, choice }: ContainerProps): JSX.Element {
  const host = useRef<HTMLDivElement>(null);
  const stop = useRef(() => {});
  const [screenReader, setScreenReader] = useState(false);
  const [state, setState] = useState<{ text: string; error?: string }>({ text: '' });
  useLayoutEffect(() => () => stop.current(), []);
  const start = (): void => {
    if (container === undefined) return;
    stop.current();
    setState({ text: `Shell in ${pod.name}, container ${container.name} · Shift+Tab leaves the terminal` });
    const onEnd = (error: string | undefined): void => setState({ text: 'The shell has ended.', error });
    stop.current = startShell(host.current!, { pod, container: container.name, screenReader, onEnd });
  };
  return (
    <>
      <div class="toolbar">
        {choice}
        <Check label="For a screen reader" checked={screenReader} onChange={setScreenReader} />
        <button type="button" class="primary" disabled={container === undefined} onClick={start}>
          {state.text === '' ? 'Start a shell' : 'Start a new shell'}
        </button>
        <span class="muted end" role="status">
          {state.text}
        </span>
      </div>
      <Failure text={state.error} />
      <section class="terminal-frame" aria-label="Terminal">
        <div ref={host} />
      </section>
    </>
  );
}
