/** The frame around all pages: who is asking, the live picture, the header, and what is said when the node is gone. */
import type { ComponentType } from 'preact';
import { useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Live, Session } from '../src/admin/console-api.ts';
import type { Action } from './actions.ts';
import { asApiError, get, logOut, sessionEvents } from './api.ts';
import { type Cluster, ClusterContext, consoleOf, healthOf, nameOf, type WholeLive } from './cluster.ts';
import { time } from './format.ts';
import { useLoaded, useRoute } from './hooks.ts';
import { ConnectPage } from './pages/connect.tsx';
import { DataPage } from './pages/data/data.tsx';
import { DiagnosticsPage } from './pages/diagnostics.tsx';
import { HistoryPage } from './pages/history.tsx';
import { LabPage } from './pages/lab.tsx';
import { ManagePage } from './pages/manage.tsx';
import { NodePage } from './pages/node.tsx';
import { OverviewPage } from './pages/overview.tsx';
import { StatementsPage } from './pages/statements.tsx';
import { ActionDialog } from './parts/action-dialog.tsx';
import { Badge, Dialog, Loading, Problem } from './parts/basics.tsx';
import { LoginForm } from './parts/login-form.tsx';
import { Menu } from './parts/menu.tsx';
import { ThemeButton } from './parts/theme-button.tsx';

const RECENT_MAX = 90;
/** A user can become a superuser, or stop being one, while the page is open. */
const SESSION_REFRESHES = 3;

interface Page {
  readonly path: string;
  readonly title: string;
  readonly View: ComponentType;
}

const OVERVIEW: Page = { path: '', title: 'Overview', View: OverviewPage };
const PAGES: readonly Page[] = [
  OVERVIEW,
  { path: 'nodes', title: 'Nodes', View: NodePage },
  { path: 'history', title: 'History', View: HistoryPage },
  { path: 'diagnostics', title: 'Diagnostics', View: DiagnosticsPage },
  { path: 'statements', title: 'Statements', View: StatementsPage },
  { path: 'data', title: 'Data', View: DataPage },
  { path: 'connect', title: 'Connect', View: ConnectPage },
  { path: 'manage', title: 'Manage', View: ManagePage },
];
const LAB: Page = { path: 'try', title: 'Try a failure', View: LabPage };

export function App() {
  const [{ logins, farewell }, setState] = useState({ logins: 0, farewell: '' });
  useLayoutEffect(() => {
    sessionEvents.addEventListener('change', (event) =>
      setState((before) => ({ logins: before.logins + 1, farewell: (event as CustomEvent<string>).detail })),
    );
  }, []);
  // Nothing that one user has loaded is left for the next.
  return <Console key={logins} farewell={farewell} />;
}

function useLive() {
  const last = useRef<Pick<Cluster, 'live' | 'recent' | 'session'> | undefined>(undefined);
  const refreshes = useRef(0);
  const load = async () => {
    const isDue = ++refreshes.current % SESSION_REFRESHES === 0;
    const before = last.current;
    // Whether there are users is decided when the cluster is formed.
    const session = before?.live.tablets.length && !isDue ? before.session : await get<Session>('console/session');
    const news = await get<Live>(`console/live?tablets=${before?.live.tabletsVersion ?? ''}`);
    const live: WholeLive = { ...news, tablets: news.tablets ?? before?.live.tablets ?? [] };
    const earlier = before?.recent.filter(({ now_ms }) => now_ms < live.now_ms) ?? [];
    last.current = {
      session,
      live,
      recent: [...earlier, { now_ms: live.now_ms, doors: live.doors }].slice(-RECENT_MAX),
    };
    return last.current;
  };
  return useLoaded('live', load, last.current?.live.refresh_ms ?? 1_000);
}

/** `farewell` says why the last log-in has ended, unless its user has logged out. */
function Console({ farewell }: { readonly farewell: string }) {
  const { value, error } = useLive();
  const [path = ''] = useRoute();
  const [action, setAction] = useState<Action>();
  const [isLoggingIn, setLoggingIn] = useState(false);
  const pages = value?.live.hasLab ? [...PAGES, LAB] : PAGES;
  const page = pages.find((candidate) => path === candidate.path) ?? OVERVIEW;
  const health = value && (error ? ({ tone: 'neutral', text: 'Disconnected' } as const) : healthOf(value.live));
  useLayoutEffect(() => {
    document.title = [health?.tone !== 'good' && health?.text, page.title, 'Folkmoot'].filter(Boolean).join(' · ');
  });
  const notice = farewell !== '' && (
    <p class="notice warning" role="status">
      {farewell}
    </p>
  );

  if (error?.code === 'UNAUTHORIZED' || value === undefined || health === undefined) {
    return (
      <main class="entrance">
        <h1 class="brand">
          <img src="console/icon.svg" alt="" /> Folkmoot
        </h1>
        {notice}
        <div class="card">
          {error?.code === 'UNAUTHORIZED' ? <LoginForm /> : error ? <Problem error={error} /> : <Loading />}
        </div>
      </main>
    );
  }
  const { live, session } = value;
  const mayChange = session.user === '' || session.isSuperuser;
  const self = nameOf(live, live.status.self);
  return (
    <ClusterContext.Provider value={{ ...value, mayChange, propose: setAction, askToLogIn: () => setLoggingIn(true) }}>
      <header class="top">
        <span class="brand">
          <img src="console/icon.svg" alt="" /> Folkmoot
        </span>
        <Menu entries={pages} current={page} />
        <div class="top-end">
          <span role="status">
            <Badge {...health} />
          </span>
          <ThemeButton />
          {session.user !== '' && (
            <button type="button" class="account" onClick={() => logOut()}>
              Log out <span>{session.user}</span>
            </button>
          )}
          {session.user === '' && session.hasUsers && (
            <button type="button" onClick={() => setLoggingIn(true)}>
              Log in
            </button>
          )}
        </div>
      </header>
      <main>
        <h1 class="unseen">{page.title}</h1>
        {notice}
        {error && (
          <div class="notice bad" role="alert">
            <strong>
              {error.code === 'NO_ANSWER' ? `${self} does not answer` : `${self}: ${error.message}`}. This is the state
              of {time(live.now_ms)}.
            </strong>{' '}
            The console keeps trying.{' '}
            {live.status.nodes
              .filter(({ id, alive, sibling }) => alive && id !== live.status.self && sibling === undefined)
              .slice(0, 3)
              .map((node) => (
                <a key={node.id} class="spaced" href={consoleOf(node)}>
                  Open it on {node.name}
                </a>
              ))}
          </div>
        )}
        <Guarded key={`${page.path} ${mayChange}`} View={page.View} />
      </main>
      <footer>
        Served by {self} · Folkmoot {live.status.version} · cluster {live.status.clusterId.slice(0, 8) || 'not formed'}
      </footer>
      {action && <ActionDialog action={action} onClose={() => setAction(undefined)} />}
      {isLoggingIn && (
        <Dialog title="Log in" onClose={() => setLoggingIn(false)}>
          <LoginForm onCancel={() => setLoggingIn(false)} />
        </Dialog>
      )}
    </ClusterContext.Provider>
  );
}

/** A page that fails leaves the others usable. */
function Guarded({ View }: Pick<Page, 'View'>) {
  const [error] = useErrorBoundary(reportError);
  return error ? <Problem error={asApiError(error)} /> : <View />;
}
