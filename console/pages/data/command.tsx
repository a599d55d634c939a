/** The box in which one command is typed, with its result and the commands before it. */
import { useRef, useState } from 'preact/hooks';
import type { DoorName } from '../../../src/admin/console-api.ts';
import { useCluster } from '../../cluster.ts';
import { DOOR_TITLES } from '../../format.ts';
import { useTask } from '../../hooks.ts';
import { Card, Problem } from '../../parts/basics.tsx';
import { wordsOf } from '../../redis-text.ts';
import { useCommandHistory } from './command-history.ts';
import { CommandResult, type Outcome } from './command-result.tsx';
import { query } from './queries.ts';
import { NameList } from './results.tsx';
import { placeOf, wipingVerbOf } from './wiping.ts';

const EXAMPLES: Readonly<Record<DoorName, string>> = {
  redis: 'GET city',
  cql: 'SELECT * FROM system.local',
  postgres: 'SELECT version()',
};

export function Command({
  door,
  database,
  write,
  onChanged,
}: {
  readonly door: DoorName;
  readonly database: string;
  readonly write: boolean;
  readonly onChanged: () => void;
}) {
  const [text, setText] = useState('');
  const [outcome, setOutcome] = useState<Outcome>();
  /** The database of the last command. Under the name of another, its result or error would mislead. */
  const [ranIn, setRanIn] = useState(database);
  const [history, remember] = useCommandHistory(door);
  const [showsHistory, setShowsHistory] = useState(false);
  const box = useRef<HTMLTextAreaElement>(null);
  /** What was typed before the arrow keys went into the history. */
  const draft = useRef('');
  const task = useTask();
  const { propose } = useCluster();
  const send = async (): Promise<string> => {
    const start_ms = performance.now();
    const words = door === 'redis' ? wordsOf(text) : [];
    const result = await query(door, {
      database,
      write,
      ...(door === 'redis' ? { words } : { text, rows: 1_000 }),
    });
    setOutcome({ words, result, took_ms: performance.now() - start_ms });
    remember(text);
    draft.current = '';
    if (write) onChanged();
    return ['Done.', ...(('rows' in result && result.warnings) || [])].join(' ');
  };
  const run = (event: Event): void => {
    event.preventDefault();
    if (task.isBusy || text.trim() === '') return;
    setOutcome(undefined);
    setRanIn(database);
    task.run(async () => {
      const confirmation = write ? wipingVerbOf(door, text) : undefined;
      if (confirmation === undefined) return send();
      const effect = 'What it removes comes back only from a backup.';
      return propose({
        title: `Run ${confirmation}${placeOf(door, confirmation, database)}`,
        effect,
        confirmation,
        command: () => text,
        button: { verb: 'Run', run: send },
      });
    });
  };
  const onKeyDown = (event: KeyboardEvent & { readonly currentTarget: HTMLTextAreaElement }): void => {
    if (event.shiftKey || event.isComposing) return;
    if (event.key === 'Enter') run(event);
    const step = historyStep(event.key, event.currentTarget);
    const at = history.indexOf(text);
    if (step === 0 || at + step < -1 || at + step >= history.length) return;
    event.preventDefault();
    if (at === -1) draft.current = text;
    setText(history[at + step] ?? draft.current);
  };
  const recall = (command: string): void => {
    setText(command);
    setShowsHistory(false);
    box.current?.focus();
  };
  return (
    <Card
      title="Command"
      tools={
        <>
          <span class="muted">{write ? 'Each runs by itself and commits at once' : 'Read-only'}</span>
          <button type="button" aria-expanded={showsHistory} onClick={() => setShowsHistory(!showsHistory)}>
            Recent commands
          </button>
        </>
      }
    >
      <form class="inline-form" onSubmit={run}>
        <textarea
          ref={box}
          class="code"
          aria-label={`${DOOR_TITLES[door]} command`}
          rows={Math.min(10, text.split('\n').length)}
          value={text}
          placeholder={EXAMPLES[door]}
          autocapitalize="none"
          spellcheck={false}
          onInput={(event) => setText(event.currentTarget.value)}
          onKeyDown={onKeyDown}
        />
        <button type="submit" class={write ? 'primary risky' : 'primary'} disabled={task.isBusy}>
          Run
        </button>
      </form>
      {showsHistory && (
        <NameList
          names={history.map((command) => [command, command])}
          chosen={text}
          empty="None yet. Commands that succeed are kept until you log out, unless they may hold a password."
          onChoose={recall}
        />
      )}
      <Problem error={ranIn === database ? task.error : undefined} />
      <CommandResult outcome={ranIn === database ? outcome : undefined} />
    </Card>
  );
}

/** 1 for an older command, -1 for a newer one, and 0 where the key is to move the caret between lines. */
function historyStep(key: string, { value, selectionStart }: HTMLTextAreaElement): number {
  if (key === 'ArrowUp') return value.slice(0, selectionStart).includes('\n') ? 0 : 1;
  return key === 'ArrowDown' && !value.includes('\n', selectionStart) ? -1 : 0;
}
