import { logIn } from '../api.ts';
import { useTask } from '../hooks.ts';
import { Problem } from './basics.tsx';

export function LoginForm({ onCancel }: { readonly onCancel?: () => void }) {
  const task = useTask();
  return (
    <form
      class="form"
      onSubmit={(event) => {
        event.preventDefault();
        const given = new FormData(event.currentTarget);
        task.run(() => logIn(String(given.get('user')), String(given.get('password'))));
      }}
    >
      <p class="muted">Use a user of the cluster: the same name and password as at the doors.</p>
      <label>
        User <input name="user" autocomplete="username" autocapitalize="none" required />
      </label>
      <label>
        Password <input name="password" type="password" autocomplete="current-password" required />
      </label>
      {!isSecureContext && (
        <p class="notice warning">This page has no TLS, so the password crosses the network in clear.</p>
      )}
      <Problem error={task.error} />
      <div class="form-end">
        {onCancel && (
          <button type="button" onClick={onCancel}>
            Cancel
          </button>
        )}
        <button type="submit" class="primary" disabled={task.isBusy}>
          Log in
        </button>
      </div>
    </form>
  );
}
