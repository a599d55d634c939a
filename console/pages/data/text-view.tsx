/** A value as text. JSON is indented and coloured, unless the raw text is asked for. */
import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { indentedJson, JSON_TOKEN } from '../../json-text.ts';
import { Choice, LongText } from '../../parts/basics.tsx';
import { textOf } from '../../redis-text.ts';

/** Each coloured token is an element. */
const COLOURED_CHARS_MAX = 65_536;
const INDENTED_BYTES_MAX = 1_048_576;

/** `isPiece`: the length is in the hands of who loads it. */
export function TextView({ bytes, isPiece }: { readonly bytes: string; readonly isPiece: boolean }) {
  const [view, setView] = useState<'json' | 'raw'>('json');
  const text = useMemo(() => textOf(bytes), [bytes]);
  const json = useMemo(() => {
    const indented = bytes.length <= INDENTED_BYTES_MAX ? indentedJson(text) : undefined;
    if (indented === undefined) return undefined;
    return indented.length <= COLOURED_CHARS_MAX ? coloured(indented) : <LongText text={indented} />;
  }, [text]);
  const raw = isPiece ? text : <LongText text={text} />;
  return (
    <>
      {json && (
        <div>
          <Choice
            label="View"
            value={view}
            choices={[
              ['json', 'JSON'],
              ['raw', 'Raw'],
            ]}
            onChange={setView}
          />
        </div>
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reachable by keyboard */}
      <pre class="output" tabIndex={0}>
        {json && view === 'json' ? json : raw}
      </pre>
    </>
  );
}

function coloured(json: string): ComponentChildren[] {
  const parts: ComponentChildren[] = [];
  let done = 0;
  for (const { 0: token, index } of json.matchAll(JSON_TOKEN)) {
    if ('{}[],:'.includes(token)) continue;
    const end = index + token.length;
    const kind = json[end] === ':' ? 'json-name' : token.startsWith('"') ? 'json-text' : 'json-literal';
    parts.push(json.slice(done, index), <span class={kind}>{token}</span>);
    done = end;
  }
  return [...parts, json.slice(done)];
}
