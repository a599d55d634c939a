/** The links to the pages: a row of tabs, or on a narrow screen a list behind a button. */
import { useState } from 'preact/hooks';

interface Entry {
  readonly path: string;
  readonly title: string;
}

export function Menu({ entries, current }: { readonly entries: readonly Entry[]; readonly current: Entry }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <nav aria-label="Pages">
      <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <span class="unseen">Menu: </span>
        {current.title}
      </button>
      <div>
        {entries.map((entry) => (
          <a
            key={entry.path}
            href={`#/${entry.path}`}
            aria-current={entry === current ? 'page' : undefined}
            onClick={() => setOpen(false)}
          >
            {entry.title}
          </a>
        ))}
      </div>
    </nav>
  );
}
