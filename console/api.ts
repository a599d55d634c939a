/**
 * Requests to the node that has served the page. Paths are relative, so a proxy may put the console below any path. The token is
 * sent in a header and kept for this tab only: a cookie would go to every port of the host, and with requests of other sites.
 */
const TOKEN = 'folkmoot-token';
const READ_TIMEOUT_MS = 8_000;
const CHANGE_TIMEOUT_MS = 90_000;

export class ApiError extends Error {
  /** One of the node's error codes; `NO_ANSWER` when none came, `DOOR` for a door's own error. */
  readonly code: string;
  readonly cure: string;

  constructor(code: string, cause: string, cure = '') {
    super(cause);
    this.code = code;
    this.cure = cure;
  }
}

export function asApiError(error: unknown): ApiError {
  return error instanceof ApiError
    ? error
    : new ApiError('INTERNAL', error instanceof Error ? error.message : String(error));
}

/** Has the event `change` when somebody has logged in or out, or their session has ended. Its `detail` is what to tell them. */
export const sessionEvents = new EventTarget();

export function get<Reply>(path: string): Promise<Reply> {
  return send(path, { method: 'GET' });
}

export function post<Reply>(path: string, body: object): Promise<Reply> {
  return send(path, { method: 'POST', body: JSON.stringify(body) });
}

export async function logIn(name: string, password: string): Promise<void> {
  const basic = btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)));
  const { token } = await send<{ token: string }>('login', { method: 'POST' }, `Basic ${basic}`);
  sessionStorage.clear();
  sessionStorage.setItem(TOKEN, token);
  sessionEvents.dispatchEvent(new CustomEvent('change', { detail: '' }));
}

/** With the token goes all else that the tab has kept for its user, such as their commands. */
export function logOut(why = ''): void {
  sessionStorage.clear();
  sessionEvents.dispatchEvent(new CustomEvent('change', { detail: why }));
}

async function send<Reply>(path: string, request: RequestInit, basic?: string): Promise<Reply> {
  const token = sessionStorage.getItem(TOKEN);
  const isRead = request.method === 'GET';
  const headers = { Authorization: basic ?? `Session ${token ?? ''}` };
  const signal = AbortSignal.timeout(isRead ? READ_TIMEOUT_MS : CHANGE_TIMEOUT_MS);
  let response: Response;
  let reply: { error?: { code: string; cause: string; cure: string } };
  try {
    response = await fetch(`api/${path}`, { ...request, headers, signal });
    reply = await response.json();
  } catch {
    const cure = isRead
      ? 'The console keeps trying.'
      : 'It may have been done all the same: look before you repeat it.';
    throw new ApiError('NO_ANSWER', 'the node does not answer', cure);
  }
  if (response.ok) return reply as Reply;
  const { code = 'INTERNAL', cause = `HTTP status ${response.status}`, cure } = reply.error ?? {};
  if (code !== 'UNAUTHORIZED') throw new ApiError(code, cause, cure);
  if (basic === undefined && token !== null && token === sessionStorage.getItem(TOKEN))
    logOut('Your log-in has ended, because it has expired or your user or password was changed. Log in again.');
  // The node's cure is for the command line.
  throw new ApiError(code, cause);
}
