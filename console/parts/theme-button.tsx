/** The colours follow the system's until somebody chooses. */
const THEME = 'folkmoot-theme';
const { dataset } = document.documentElement;
const systemIsDark = matchMedia('(prefers-color-scheme: dark)');

function apply(): void {
  dataset['theme'] = localStorage.getItem(THEME) ?? (systemIsDark.matches ? 'dark' : 'light');
}
systemIsDark.addEventListener('change', apply);
apply();

function toggle(): void {
  const wantsDark = dataset['theme'] !== 'dark';
  if (wantsDark === systemIsDark.matches) localStorage.removeItem(THEME);
  else localStorage.setItem(THEME, wantsDark ? 'dark' : 'light');
  apply();
}

export function ThemeButton() {
  return (
    <button type="button" class="icon" aria-label="Switch between light and dark" onClick={toggle}>
      <svg viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
        <circle cx="8" cy="8" r="6.25" fill="none" stroke="currentColor" stroke-width="1.5" />
        <path d="M8 2a6 6 0 0 1 0 12z" fill="currentColor" />
      </svg>
    </button>
  );
}
