/** The small parts that all pages are made of. */
import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Action } from '../actions.ts';
import type { ApiError } from '../api.ts';
import { type Tone, useCluster } from '../cluster.ts';
import { capitalised, counted, listed } from '../format.ts';

interface Children {
  readonly children?: ComponentChildren;
}

export function Card({
  title,
  tools,
  children,
}: Children & { readonly title: string; readonly tools?: ComponentChildren }) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <div class="card-head">
        <h2 id={id}>{title}</h2>
        {tools && <div class="tools">{tools}</div>}
      </div>
      {children}
    </section>
  );
}

export function Badge({ tone, text }: { readonly tone: Tone; readonly text: string }) {
  return <span class={`badge ${tone}`}>{text}</span>;
}

export function NodeLink({ id, name }: { readonly id: number; readonly name: string }) {
  return (
    <a href={`#/nodes/${id}`}>
      <strong>{name}</strong>
    </a>
  );
}

export function Figures({
  items,
}: {
  readonly items: readonly (readonly [label: string, value: string, tone?: Tone | undefined])[];
}) {
  return (
    <dl class="figures">
      {items.map(([label, value, tone]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd class={tone}>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Empty({ children }: Children) {
  return <p class="empty">{children}</p>;
}

export function Loading() {
  return <Empty>Loading…</Empty>;
}

export function Problem({ error }: { readonly error: ApiError | undefined }) {
  if (error === undefined) return null;
  return (
    <p class="notice bad" role="alert">
      <strong>{error.code === 'DOOR' ? error.message : `${capitalised(error.message)}.`}</strong> {error.cure}
    </p>
  );
}

/** In the place of what this user may not see. */
export function Refusal({ children }: Children) {
  const { askToLogIn } = useCluster();
  return (
    <div class="empty">
      <p>{children}</p>
      <button type="button" class="primary" onClick={askToLogIn}>
        Log in to go on
      </button>
    </div>
  );
}

export function isRefusal(error: ApiError | undefined): boolean {
  return error?.code === 'UNAUTHORIZED' || error?.code === 'FORBIDDEN';
}

export function Missing({ names }: { readonly names: readonly string[] | undefined }) {
  if (names === undefined || names.length === 0) return null;
  return <p class="notice warning">No answer from {listed(names)}, whose part is missing here.</p>;
}

export function Meter({ share }: { readonly share: number }) {
  return (
    <span class="meter" aria-hidden="true">
      <span style={{ width: `${Math.min(100, 100 * share)}%` }} />
    </span>
  );
}

export function Choice<Value extends string>(props: {
  readonly label: string;
  readonly value: Value;
  readonly choices: readonly (readonly [value: Value, label: string])[];
  readonly onChange: (value: Value) => void;
}) {
  return (
    <fieldset class="choice" aria-label={props.label}>
      {props.choices.map(([value, label]) => (
        <button key={value} type="button" aria-pressed={value === props.value} onClick={() => props.onChange(value)}>
          {label}
        </button>
      ))}
    </fieldset>
  );
}

/** `about` tells equal buttons apart for a screen reader. */
export function ActionButton({
  action,
  label,
  about,
}: {
  readonly action: Action;
  readonly label: string;
  readonly about?: string;
}) {
  const { mayChange, propose } = useCluster();
  return (
    <button
      type="button"
      class={action.confirmation === undefined ? undefined : 'risky'}
      disabled={!mayChange && action.button !== undefined}
      aria-label={about === undefined ? undefined : `${label}: ${about}`}
      onClick={() => propose(action)}
    >
      {label}
    </button>
  );
}

export function Dialog({
  title,
  onClose,
  children,
}: Children & { readonly title: string; readonly onClose: () => void }) {
  const element = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    element.current?.showModal();
    // Until it has left the page, nothing outside of it can have the focus.
    return () => queueMicrotask(() => opener?.focus());
  }, []);
  return (
    <dialog ref={element} aria-labelledby={id} onClose={onClose}>
      <h2 id={id}>{title}</h2>
      {children}
    </dialog>
  );
}

const PIECE_CHARS = 65_536;

/** Text of any length: a browser lays megabytes out slowly. */
export function LongText({ text, first = PIECE_CHARS }: { readonly text: string; readonly first?: number }) {
  const [shown, setShown] = useState(first);
  // The button would be longer than what it hides.
  if (text.length <= shown + 20) return <>{text}</>;
  return (
    <>
      {text.slice(0, shown)}{' '}
      <button type="button" class="link" onClick={() => setShown(shown + PIECE_CHARS)}>
        {counted(text.length - shown, 'more character')}
      </button>
    </>
  );
}
