/** The login form, which replaces the page while authentication is required. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { messageOf } from '../common/calls.js';
import { logIn } from '../common/session.js';
import { Button, Field, Notice } from '../kit/index.js';
import { Logo } from './logo.js';

export function Login(): VNode {
  const form = useRef<HTMLFormElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string | undefined>(undefined);
  const field = (name: string): HTMLInputElement => form.current?.elements.namedItem(name) as HTMLInputElement;
  useLayoutEffect(() => field('user').focus(), []);

  const submit = (event: Event): void => {
    event.preventDefault();
    setBusy(true);
    setError(undefined);
    logIn(field('user').value, field('password').value).catch((failure: unknown) => {
      setError(messageOf(failure));
      setBusy(false);
      field('password').select();
    });
  };

  return (
    <main class="gate">
      <form class="login stack" ref={form} onSubmit={submit}>
        <Logo />
        <div>
          <h1>Log in to Quorate</h1>
          <p class="muted">{location.host}</p>
        </div>
        <Field label="User">
          <input name="user" required autocomplete="username" autocapitalize="off" spellcheck={false} />
        </Field>
        <Field label="Password">
          <input name="password" type="password" required autocomplete="current-password" />
        </Field>
        {error && <Notice tone="bad">{error}</Notice>}
        {!isSecureContext && (
          <Notice tone="warn">
            This connection is not encrypted, so others on the network can read your password.
          </Notice>
        )}
        <Button submit kind="primary" disabled={isBusy}>
          Log in
        </Button>
        <p class="label">Your roles decide what you can see and change.</p>
      </form>
    </main>
  );
}
