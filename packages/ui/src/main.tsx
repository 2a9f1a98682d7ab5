/** Starts the page. */
import { render } from 'preact';
import { theme } from './common/preferences.js';
import { App } from './frame/app.js';
import { guardDoubleClicks } from './kit/double-click.js';

theme.subscribe((name) => {
  document.documentElement.dataset['theme'] = name;
});
guardDoubleClicks();
render(<App />, document.body.appendChild(document.createElement('div')));
