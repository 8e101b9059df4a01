// biome-ignore-all lint/a11y/noNoninteractiveTabindex: the keyboard scrolls only what has the focus
import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { maxLogLines } from '../../ctl/console/protocol.ts';
import { counted } from '../format.ts';
import { Check, Failure } from '../parts.tsx';
import { followStream } from '../server.ts';
import type { ContainerProps } from './container-choice.tsx';

interface Log {
  readonly lines: readonly string[];
  /** How many lines came before these. */
  readonly dropped: number;
  readonly end?: { readonly error?: string };
}

const emptyLog: Log = { lines: [], dropped: 0 };

export function Logs({ pod, container, choice }: ContainerProps): JSX.Element {
  const [previous, setPrevious] = useState(false);
  const [timestamps, setTimestamps] = useState(false);
  const [follow, setFollow] = useState(true);
  const [log, setLog] = useState(emptyLog);
  const scroller = useRef<HTMLDivElement>(null);

  // A container that starts, or starts again, has a new log. The log of a pod that is gone stays in view.
  useEffect(() => {
    if (container === undefined) return undefined;
    setLog(emptyLog);
    return followStream(
      'logs',
      { ...pod, container: container.name, previous, timestamps },
      {
        message: ({ lines, skipped }, isFirst) =>
          setLog((held) => {
            const before = isFirst ? emptyLog : held;
            const all = [...before.lines, ...lines];
            return {
              lines: all.slice(-maxLogLines),
              dropped: before.dropped + skipped + Math.max(0, all.length - maxLogLines),
            };
          }),
        end: ({ error }) => setLog((before) => ({ ...before, end: { error } })),
      },
    );
  }, [pod.name, container?.name, container?.instance, previous, timestamps]);

  // Without "Follow" the lines stand still, so that they can be read and selected.
  const held = useRef(log);
  if (follow || held.current.lines.length === 0 || log.lines.length === 0) held.current = log;
  const { lines, dropped } = held.current;
  const content = useMemo(
    () => (
      <pre>
        {lines.map((line, index) => (
          <div key={dropped + index}>{line || ' '}</div>
        ))}
      </pre>
    ),
    [lines],
  );
  useLayoutEffect(() => {
    if (follow) scroller.current!.scrollTop = scroller.current!.scrollHeight;
  }, [lines, follow]);
  const stopFollowingIf = (isUpwards: boolean): void => {
    if (isUpwards && scroller.current!.scrollTop > 0) setFollow(false);
  };

  const amount = lines.length === maxLogLines ? `last ${counted(maxLogLines, 'line')}` : counted(lines.length, 'line');
  return (
    <>
      <div class="toolbar">
        {choice}
        <Check label="Follow" checked={follow} onChange={setFollow} />
        <Check label="Previous" checked={previous} onChange={setPrevious} />
        <Check label="Timestamps" checked={timestamps} onChange={setTimestamps} />
        <span class="muted end">
          {amount}
          {log.end !== undefined && ' · ended'}
        </span>
      </div>
      <Failure text={log.end?.error} />
      <div
        class="code log"
        ref={scroller}
        role="log"
        aria-label="Log"
        aria-live="off"
        tabIndex={0}
        onWheel={({ deltaY }) => stopFollowingIf(deltaY < 0)}
        onKeyDown={({ key }) => stopFollowingIf(['ArrowUp', 'PageUp', 'Home'].includes(key))}
      >
        {content}
      </div>
    </>
  );
}
