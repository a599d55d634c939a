/** Says what an action does and which command does the same, asks for what it needs, and tells how it went. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Action, Field, Values } from '../actions.ts';
import { useCluster } from '../cluster.ts';
import { useTask } from '../hooks.ts';
import { Dialog, isRefusal, Problem } from './basics.tsx';

export function ActionDialog({ action, onClose }: { readonly action: Action; readonly onClose: () => void }) {
  const { title, effect, fields = [], confirmation, button } = action;
  const { askToLogIn } = useCluster();
  const [values, setValues] = useState<Values>(
    Object.fromEntries(fields.map(({ name, initial, choices }) => [name, initial ?? choices?.[0]?.[0] ?? ''])),
  );
  const [typed, setTyped] = useState('');
  const [outcome, setOutcome] = useState('');
  const task = useTask();
  const closer = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => {
    if (outcome !== '') closer.current?.focus();
  }, [outcome]);
  const command = action.command(values);
  const isOpen = button !== undefined && outcome === '';
  const mayRun = isOpen && !task.isBusy && (confirmation === undefined || typed === confirmation);
  return (
    <Dialog title={title} onClose={onClose}>
      <form
        class="form"
        onSubmit={(event) => {
          event.preventDefault();
          if (mayRun) task.run(() => button.run(values).then(setOutcome));
        }}
      >
        <p>{effect}</p>
        {outcome === '' &&
          [...fields, ...(action.moreFields?.(values) ?? [])].map((field) => (
            <FieldInput
              key={field.name}
              field={field}
              value={values[field.name] ?? ''}
              onChange={(value) => setValues((before) => ({ ...before, [field.name]: value }))}
            />
          ))}
        <div hidden={command === ''}>
          <p class="label">{button ? 'The same in a terminal' : 'In a terminal'}</p>
          <pre class="command">{command}</pre>
        </div>
        {confirmation !== undefined && isOpen && (
          <label>
            <span>
              This cannot be undone. Type <code>{confirmation}</code> to confirm.
            </span>
            <input
              value={typed}
              autocomplete="off"
              autocapitalize="none"
              onInput={(event) => setTyped(event.currentTarget.value)}
            />
          </label>
        )}
        <Problem error={task.error} />
        <p role="status" class={outcome === '' ? 'unseen' : 'notice good'}>
          {outcome}
        </p>
        <div class="form-end">
          {isRefusal(task.error) && (
            <button type="button" onClick={askToLogIn}>
              Log in as a superuser
            </button>
          )}
          <button type="button" ref={closer} onClick={onClose}>
            {isOpen && !task.isBusy ? 'Cancel' : 'Close'}
          </button>
          {isOpen && (
            <button type="submit" class={confirmation === undefined ? 'primary' : 'primary risky'} disabled={!mayRun}>
              {task.isBusy ? 'Working…' : button.verb}
            </button>
          )}
        </div>
      </form>
    </Dialog>
  );
}

function FieldInput({
  field,
  value,
  onChange,
}: {
  readonly field: Field;
  readonly value: string;
  readonly onChange: (value: string) => void;
}) {
  const { label, choices, type = 'text', isOptional } = field;
  if (type === 'lines') {
    return (
      <label>
        {label}
        <textarea
          class="code"
          rows={3}
          value={value}
          required={!isOptional}
          autocapitalize="none"
          spellcheck={false}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      </label>
    );
  }
  if (choices === undefined) {
    return (
      <label>
        {label}
        <input
          type={type as 'text'}
          value={value}
          required={!isOptional}
          autocomplete={type === 'password' ? 'new-password' : 'off'}
          autocapitalize="none"
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      </label>
    );
  }
  return (
    <label>
      {label}
      <select value={value} required onChange={(event) => onChange(event.currentTarget.value)}>
        {choices.map(([choice, text]) => (
          <option key={choice} value={choice}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}
