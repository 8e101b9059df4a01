// biome-ignore-all lint/a11y/noNoninteractiveTabindex: the keyboard scrolls only what has the focus
import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { maxLogLines } from '../../ctl/console/protocol.ts';
import { counted } from '../format.ts';
import { useDebounced } from '../hooks.ts';
import { Check, Failure, Search } from '../parts.tsx';
import { followStream } from '../server.ts';
import type { ContainerProps } from './container-choice.tsx';
import { LogLines, patternOf } from './log-lines.tsx';

interface Log {
  readonly lines: readonly string[];
  /** How many lines came before these. */
  readonly dropped: number;
  readonly end?: { readonly error?: string };
}

const emptyLog: Log = { lines: [], dropped: 0 };
/** Each search reads the whole log, so it waits for a pause in the typing. */
const typingMs = 300;

function useLog(
  { pod, container }: ContainerProps,
  options: { previous: boolean; timestamps: boolean; search: string },
): Log {
  const [log, setLog] = useState(emptyLog);
  // A container that starts, or starts again, has a new log. The log of a pod that is gone stays in view.
  useEffect(() => {
    if (container === undefined) return undefined;
    setLog(emptyLog);
    return followStream(
      'logs',
      { ...pod, container: container.name, ...options },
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
  }, [pod.name, container?.name, container?.instance, JSON.stringify(options)]);
  return log;
}

function amountOf(lines: number, matches: number | undefined): string {
  const amount = `${lines === maxLogLines ? 'last ' : ''}${counted(lines, 'line')}`;
  return matches === undefined || matches === lines ? amount : `${matches.toLocaleString('en')} of ${amount}`;
}

export function Logs(props: ContainerProps): JSX.Element {
  const [previous, setPrevious] = useState(false);
  const [timestamps, setTimestamps] = useState(false);
  const [follow, setFollow] = useState(true);
  const [search, setSearch] = useState('');
  const [onlyMatches, setOnlyMatches] = useState(true);
  const [current, setCurrent] = useState<number>();
  const filter = useDebounced(onlyMatches ? search : '', typingMs);
  const log = useLog(props, { previous, timestamps, search: filter });
  const scroller = useRef<HTMLDivElement>(null);
  // The matches of a long log arrive bit by bit.
  useEffect(() => setFollow(true), [filter]);

  // Without "Follow" the lines stand still, so that they can be read and selected.
  const held = useRef(log);
  if (follow || held.current.lines.length === 0 || log.lines.length === 0) held.current = log;
  const { lines, dropped } = held.current;
  const { content, matches } = useMemo(() => {
    const pattern = patternOf(search);
    return {
      content: <LogLines lines={lines} first={dropped} current={current} pattern={pattern} />,
      matches: pattern && lines.flatMap((line, index) => (pattern.test(line) ? dropped + index : [])),
    };
  }, [lines, search, current]);
  useLayoutEffect(() => {
    if (!follow) return;
    scroller.current!.scrollTop = scroller.current!.scrollHeight;
    setCurrent(undefined);
  }, [lines, follow]);
  useLayoutEffect(
    () => void scroller.current!.querySelector('[aria-current]')?.scrollIntoView({ block: 'center' }),
    [current],
  );
  const stopFollowingIf = (isUpwards: boolean): void => {
    if (isUpwards && scroller.current!.scrollTop > 0) setFollow(false);
  };
  const step = (backwards: boolean): void => {
    if (onlyMatches || !matches?.length) return;
    const at = matches.indexOf(current ?? -1);
    setFollow(false);
    setCurrent(matches.at(backwards ? Math.max(at, 0) - 1 : (at + 1) % matches.length));
  };

  return (
    <>
      <div class="toolbar">
        {props.choice}
        <Check label="Follow" checked={follow} onChange={setFollow} />
        <Check label="Previous" checked={previous} onChange={setPrevious} />
        <Check label="Timestamps" checked={timestamps} onChange={setTimestamps} />
        <Search label="Search" hint="Search the log" value={search} onInput={setSearch} onEnter={step} />
        <Check label="Only matches" checked={onlyMatches} onChange={setOnlyMatches} />
        <span class="muted end">
          {amountOf(lines.length, matches?.length)}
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
