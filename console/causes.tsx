import type { JSX } from 'preact';
import type { Cause } from '../ctl/console/protocol.ts';
import { ObjectLink } from './parts.tsx';

/** One answer to "why", for the object `subject`. */
export function CauseView({ cause, subject, brief }: { cause: Cause; subject: string; brief?: boolean }): JSX.Element {
  const { culprit, count, summary, evidence, next, command } = cause;
  const lines = brief ? evidence.slice(0, 3) : evidence;
  return (
    <div class="cause">
      <p>
        {culprit !== subject && (
          <>
            <ObjectLink id={culprit} />
            {count > 1 && ` and ${count - 1} more`}:{' '}
          </>
        )}
        {summary}
      </p>
      {lines.length > 0 && <pre class="evidence">{lines.join('\n')}</pre>}
      {next !== undefined && (
        <p class="next">
          <b>Next</b> {next}
        </p>
      )}
      {command !== undefined && !brief && <code class="command">{command}</code>}
    </div>
  );
}
