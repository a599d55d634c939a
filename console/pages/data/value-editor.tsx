/** Edits one Redis value. It is read anew when the editor opens, and the node writes it only if it is still the same. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { RedisValue } from '../../../src/admin/console-api.ts';
import { ApiError } from '../../api.ts';
import { useLoaded, useTask } from '../../hooks.ts';
import { compactJson, indentedJson } from '../../json-text.ts';
import { Dialog, Loading, Problem } from '../../parts/basics.tsx';
import { bytesOf, textOf } from '../../redis-text.ts';
import { query } from './queries.ts';
import type { Edit } from './redis-types.ts';

/** The admin port takes 64 KB, in which quotes and bytes beyond ASCII count twice. */
const EDITED_BYTES_MAX = 30 * 1_024;

interface EditorProps {
  readonly title: string;
  readonly label: string;
  readonly database: string;
  readonly name: string;
  readonly edit: Edit;
  /** Of the type JSON, in which spaces mean nothing. A string is edited as it is stored. */
  readonly isDocument: boolean;
  readonly onClose: () => void;
  readonly onSaved: () => void;
}

interface Read {
  readonly text: string;
  readonly digest: string;
}

export function ValueEditor(props: EditorProps) {
  const { title, database, edit, isDocument, onClose } = props;
  const {
    value: read,
    error,
    reload,
  } = useLoaded('value', async (): Promise<Read> => {
    const result = await query('redis', { database, words: edit.read, withDigest: true });
    const { value, digest } = result as { value: RedisValue; digest: string };
    const text = editableText(value);
    return { text: (isDocument && indentedJson(text)) || text, digest };
  });
  return (
    <Dialog title={title} onClose={onClose}>
      {read && !error ? (
        <Form key={read.digest} {...props} read={read} onReload={reload} />
      ) : (
        <div class="form">
          {error ? <Problem error={error} /> : <Loading />}
          <div class="form-end">
            <button type="button" onClick={onClose}>
              Close
            </button>
          </div>
        </div>
      )}
    </Dialog>
  );
}

function editableText(value: RedisValue): string {
  if (value === null) throw new ApiError('NOT_FOUND', 'the value is gone');
  if (typeof value !== 'string' || value.length > EDITED_BYTES_MAX) {
    throw new ApiError(
      'TOO_LARGE',
      `the value is longer than ${EDITED_BYTES_MAX / 1_024} KB`,
      'Change it with a Redis client.',
    );
  }
  const text = textOf(value);
  // A text area would also turn each CR LF into LF.
  if (bytesOf(text) === value && !text.includes('\r')) return text;
  const cure = 'Change it with a command, where "\\xff" in double quotes stands for a byte.';
  throw new ApiError('BAD_REQUEST', 'the value has bytes that a text editor would alter', cure);
}

function Form(props: EditorProps & { readonly read: Read; readonly onReload: () => void }) {
  const { label, database, name, edit, isDocument, read, onClose, onSaved, onReload } = props;
  const [text, setText] = useState(read.text);
  const task = useTask();
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => field.current?.focus(), []);
  const save = async (): Promise<void> => {
    const words = edit.write(bytesOf(isDocument ? compactJson(text) : text));
    const ifUnchanged = { key: name, read: edit.read, digest: read.digest };
    await query('redis', { database, words, write: true, ifUnchanged });
    onSaved();
  };
  return (
    <form
      class="form"
      onSubmit={(event) => {
        event.preventDefault();
        if (!task.isBusy) task.run(save);
      }}
    >
      <label>
        {label}
        <textarea
          class="code"
          ref={field}
          rows={Math.min(16, Math.max(3, text.split('\n').length, Math.ceil(text.length / 50)))}
          value={text}
          autocapitalize="none"
          spellcheck={false}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
      <p class="muted">Saving keeps the expiry. It is refused if the value has changed since you opened it.</p>
      <Problem error={task.error} />
      <div class="form-end">
        {task.error?.code === 'CONFLICT' && (
          <button type="button" onClick={onReload}>
            Discard my text and load it again
          </button>
        )}
        <button type="button" onClick={onClose}>
          Cancel
        </button>
        <button type="submit" class="primary" disabled={task.isBusy}>
          Save
        </button>
      </div>
    </form>
  );
}
