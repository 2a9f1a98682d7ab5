/** A list of problems, each with its remedy. */
import type { ComponentChildren, VNode } from 'preact';
import { route } from '../../common/route.js';
import { Icon } from '../../kit/index.js';
import type { Overview, Problem } from '../../protocol/cluster.js';

/** Formats a message of `quorate status`: capitalizes it, and renders the text between backticks as code. */
function formatMessage(text: string, { members }: Overview): ComponentChildren {
  const isName = members.some(({ name }) => text.startsWith(`${name} `) || text.startsWith(`${name},`));
  const parts = (isName ? text : text.charAt(0).toUpperCase() + text.slice(1)).split('`');
  return parts.map((part, index) => (index % 2 === 1 ? <code>{part}</code> : part));
}

/** Without `problems`, the list has the overview's problems that belong to the open page. */
export function Problems(props: { readonly overview: Overview; readonly problems?: readonly Problem[] }): VNode | null {
  const open = route.value.page;
  const { overview, problems = overview.problems.filter(({ page }) => page === open) } = props;
  if (problems.length === 0) return null;

  return (
    <ul class="cluster-problems" aria-label="Problems">
      {problems.map(({ level, title, remedy, page = open }) => (
        <li key={`${title} ${page}`} class={level}>
          <Icon name={level === 'neutral' ? 'info' : 'alert'} />
          <strong>
            {page === open ? (
              formatMessage(title, overview)
            ) : (
              <a href={`#/${page}`}>{formatMessage(title, overview)}</a>
            )}
          </strong>
          {remedy.split('\n').map((line) => (
            <p key={line} class="muted">
              {formatMessage(`${line}.`, overview)}
            </p>
          ))}
        </li>
      ))}
    </ul>
  );
}
