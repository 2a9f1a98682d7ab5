/** Asks the store whether a user may do something. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { useCall } from '../../common/resource.js';
import { Field, KeyText, Loaded, Notice, Section } from '../../kit/index.js';
import type { AccessVerdict, Action } from '../../protocol/users.js';

const QUESTIONS: readonly { readonly label: string; readonly action: Action; readonly isPrefix: boolean }[] = [
  { label: 'Read a key', action: 'read', isPrefix: false },
  { label: 'Write a key', action: 'write', isPrefix: false },
  { label: 'List or watch a prefix', action: 'read', isPrefix: true },
  { label: 'Delete a prefix', action: 'write', isPrefix: true },
  { label: 'Change users or members', action: 'administer', isPrefix: false },
];

function Result({
  verdict: { isAllowed, roles, isJoint },
  action,
}: {
  readonly verdict: AccessVerdict;
  readonly action: Action;
}): VNode {
  if (!isAllowed) {
    return (
      <Notice tone="warn" title="No.">
        {action === 'administer' ? 'This action requires the root role.' : 'The user’s roles do not allow this action.'}
      </Notice>
    );
  }

  const names = roles.map((role, at) => (
    <>
      {at > 0 && ', '}
      <KeyText value={role} wrap />
    </>
  ));

  return (
    <Notice tone="ok" title="Yes.">
      {roles.length === 1 ? (
        <>The role {names} allows it.</>
      ) : isJoint ? (
        <>The roles {names} allow it together.</>
      ) : (
        <>Each of the roles {names} allows it.</>
      )}
    </Notice>
  );
}

export function PermissionChecker({ user, title }: { readonly user: string; readonly title: string }): VNode {
  const [chosen, choose] = useState(0);
  const [key, setKey] = useState('');

  const { action = 'read', isPrefix = false } = QUESTIONS[chosen] ?? {};
  const isComplete = action === 'administer' || isPrefix || key !== '';
  const verdict = useCall('user/may', isComplete ? { user: { base64: user }, action, key, isPrefix } : undefined, {
    everyMs: 5000,
  });

  return (
    <Section title={title}>
      <div class="stack">
        <div class="work-pair">
          <Field label="Action">
            <select value={chosen} onChange={(event) => choose(event.currentTarget.selectedIndex)}>
              {QUESTIONS.map(({ label }, at) => (
                <option value={at}>{label}</option>
              ))}
            </select>
          </Field>
          {action !== 'administer' && (
            <Field label={isPrefix ? 'Prefix' : 'Key'}>
              <input
                class="mono"
                spellcheck={false}
                autocapitalize="off"
                placeholder={isPrefix ? 'All keys' : 'config/database'}
                value={key}
                onInput={(event) => setKey(event.currentTarget.value)}
              />
            </Field>
          )}
        </div>
        <div role="status">
          {isComplete && <Loaded resource={verdict}>{(data) => <Result verdict={data} action={action} />}</Loaded>}
        </div>
      </div>
    </Section>
  );
}
