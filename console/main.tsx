/** The console in a browser. Its node's side is in src/console-api/; what they say to each other, in src/admin/console-api.ts. */
import { render } from 'preact';
import { App } from './app.tsx';

render(<App />, document.getElementById('app') as HTMLElement);
