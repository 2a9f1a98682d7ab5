/** Starts the page. */
import { render } from 'preact';
import { theme } from './common/preferences.js';
import { App } from './frame/app.js';

theme.subscribe((name) => {
  document.documentElement.dataset['theme'] = name;
});
render(<App />, document.body.appendChild(document.createElement('div')));
