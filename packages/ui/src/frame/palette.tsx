/** The command palette: one field that finds pages, actions and keys, and goes back in time. */
import { Fragment, type VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { useResource } from '../common/resource.js';
import { Icon, KeyText, Modal, runWithErrorToast } from '../kit/index.js';
import { commandsFor, folderCommand, keysFor, type PaletteCommand, searchFor } from './commands.js';
import { closeOverlay } from './overlay.js';

function choose(command: PaletteCommand): void {
  closeOverlay();
  // The page is inert until the dialog has closed, which happens with the next rendering.
  setTimeout(() => void runWithErrorToast(command.run));
}

function useCommands(text: string): PaletteCommand[] {
  const keys = useResource(text === '' ? undefined : (signal) => keysFor(text, signal), [text], {
    keepsPrevious: true,
  });
  if (text === '') return commandsFor(text);
  // The keys for the previous text stay while they still match, so that the list does not flicker.
  const found = (keys.data ?? []).filter(
    ({ title, icon }) => title.startsWith(text) && (title !== text || icon === 'key'),
  );
  return [...commandsFor(text), ...(text.endsWith('/') ? [folderCommand(text)] : []), ...found, searchFor(text)];
}

function Hints(): VNode {
  return (
    <footer class="label">
      <span>
        <kbd>Enter</kbd> open
      </span>
      <span>
        <kbd>Tab</kbd> complete a key
      </span>
      <span>
        <kbd>@1234</kbd> or <kbd>@12:03</kbd> go back in time
      </span>
    </footer>
  );
}

export function Palette(): VNode {
  const [text, setText] = useState('');
  const [position, setPosition] = useState(0);
  const commands = useCommands(text);
  const active = Math.min(position, commands.length - 1);
  useLayoutEffect(() => {
    document.getElementById(`command-${active}`)?.scrollIntoView({ block: 'nearest' });
  }, [active]);

  const type = (next: string): void => {
    setText(next);
    setPosition(0);
  };

  const press = (event: KeyboardEvent): void => {
    const command = commands[active];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const completion = commands.slice(active).find((one) => one.completion !== text)?.completion;
    if (command === undefined || event.isComposing) return;
    if (step !== undefined) setPosition((active + step + commands.length) % commands.length);
    else if (event.key === 'Enter') choose(command);
    else if (event.key === 'Tab' && completion !== undefined) type(completion);
    else return;
    event.preventDefault();
  };

  return (
    <Modal class="palette" label="Command palette" closesOutside onClose={closeOverlay}>
      <div class="palette-field">
        <Icon name="search" />
        <input
          role="combobox"
          aria-label="Find pages, actions and keys"
          aria-expanded={commands.length > 0}
          aria-controls="commands"
          aria-activedescendant={active < 0 ? undefined : `command-${active}`}
          placeholder="Find pages, actions and keys"
          spellcheck={false}
          autocapitalize="off"
          value={text}
          onInput={(event) => type(event.currentTarget.value)}
          onKeyDown={press}
        />
      </div>
      <div id="commands" role="listbox" aria-label="Results" hidden={commands.length === 0}>
        {commands.map((command, at) => (
          <Fragment key={`${command.group} ${command.icon} ${command.title}`}>
            {command.group !== commands[at - 1]?.group && (
              <p class="label" aria-hidden="true">
                {command.group}
              </p>
            )}
            <div
              id={`command-${at}`}
              role="option"
              aria-selected={at === active}
              onPointerMove={() => setPosition(at)}
              onClick={() => choose(command)}
            >
              <Icon name={command.icon} />
              <span class="grow">{command.isKey ? <KeyText value={command.title} /> : command.title}</span>
              <span class="label">{command.hint}</span>
            </div>
          </Fragment>
        ))}
      </div>
      <Hints />
    </Modal>
  );
}
