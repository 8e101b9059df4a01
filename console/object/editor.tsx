import type { JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Edit, idOf, type ObjectView, type Target } from '../../ctl/console/protocol.ts';
import { objectLink } from '../route.ts';
import { callServer } from '../server.ts';
import { ReviewDialog } from './review.tsx';

/** Unsaved edits by object. They outlast navigation, but only in memory, since they may hold a Secret's values. */
export const drafts = new Map<string, Edit>();

addEventListener('beforeunload', (event) => {
  if (drafts.size > 0) event.preventDefault();
});

/** Starts a new line at the indentation of this one. Only `execCommand` keeps the browser's undo stack. */
function breakLine({ value, selectionStart }: HTMLTextAreaElement): boolean {
  const line = value.slice(value.lastIndexOf('\n', selectionStart - 1) + 1, selectionStart);
  return document.execCommand('insertText', false, `\n${' '.repeat(/^ *(- )?/.exec(line)![0].length)}`);
}

function TextArea({
  text,
  onInput,
  onSubmit,
}: {
  text: string;
  onInput(text: string): void;
  onSubmit(): void;
}): JSX.Element {
  const numbers = useRef<HTMLPreElement>(null);
  return (
    <div class="editor">
      <pre ref={numbers} aria-hidden="true">
        {text
          .split('\n')
          .map((_, index) => index + 1)
          .join('\n')}
      </pre>
      <textarea
        aria-label="Manifest"
        wrap="off"
        spellcheck={false}
        autocomplete="off"
        autocapitalize="off"
        value={text}
        onInput={({ currentTarget }) => onInput(currentTarget.value)}
        onScroll={({ currentTarget }) => numbers.current?.scrollTo(0, currentTarget.scrollTop)}
        onKeyDown={(event) => {
          if (event.key !== 'Enter' || event.isComposing) return;
          const submits = event.ctrlKey || event.metaKey;
          if (submits) onSubmit();
          if (submits || breakLine(event.currentTarget)) event.preventDefault();
        }}
      />
    </div>
  );
}

interface EditorProps {
  readonly target: Target;
  readonly object: ObjectView | undefined;
  readonly reveal: boolean;
  onDone(done: string): void;
}

export function Editor({ target, object, reveal, onDone }: EditorProps): JSX.Element | null {
  const id = idOf(target);
  const fresh = object && { base: object.yaml, text: object.yaml };
  const [edit, setEdit] = useState(drafts.get(id) ?? fresh);
  const [reviewing, setReviewing] = useState(false);
  // The text follows the object until the user is at work in it.
  useLayoutEffect(() => {
    if (!drafts.has(id) && !document.activeElement?.closest('.editor')) setEdit(fresh);
  }, [object?.yaml]);
  useLayoutEffect(() => {
    if (!drafts.has(id)) setEdit(fresh);
  }, [object?.revealed]);
  if (edit === undefined) return null;

  const isChanged = edit.text !== edit.base;
  const change = (next: Edit | undefined): void => {
    if (next === undefined || next.text === next.base) drafts.delete(id);
    else drafts.set(id, next);
    setEdit(next);
  };
  const onClose = (done?: string): void => {
    setReviewing(false);
    if (done === undefined) return;
    drafts.delete(id);
    onDone(done);
    location.replace(objectLink(target, 'yaml'));
  };
  return (
    <>
      <div class="toolbar">
        <button
          type="button"
          class="primary"
          aria-haspopup="dialog"
          disabled={!isChanged}
          onClick={() => setReviewing(true)}
        >
          Review changes
        </button>
        <span class="muted">
          {target.kind === 'Secret'
            ? 'A value left as (hidden) is kept. Values under stringData need no base64.'
            : 'Nothing is saved until you have seen the diff.'}
        </span>
        <button type="button" class="end" disabled={!isChanged} onClick={() => change(fresh)}>
          Discard changes
        </button>
      </div>
      <TextArea
        text={edit.text}
        onInput={(text) => change({ ...edit, text })}
        onSubmit={() => setReviewing(isChanged)}
      />
      {reviewing && (
        <ReviewDialog
          verb="Save"
          target={target}
          onClose={onClose}
          review={() => callServer('reviewEdit', { ...target, ...edit, reveal })}
          apply={(precondition) => callServer('edit', { ...target, ...edit, precondition })}
        />
      )}
    </>
  );
}
