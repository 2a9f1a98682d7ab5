/** Runs examples/chat as two servers and a worker, with a tab of Chromium at each server. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { freePorts, waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { checkAccessibility, launch, openTab, screenshot } from './browser.js';

const ROOT = new URL('../../../../../', import.meta.url);

/** Copies the example into a temporary directory, where it imports the built bundles. */
function installChat(): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-chat-'));
  cpSync(new URL('examples/chat/index.html', ROOT), path.join(folder, 'index.html'));
  symlinkSync(new URL('node_modules', ROOT), path.join(folder, 'node_modules'));
  for (const file of ['server.mjs', 'worker.mjs']) {
    const program = readFileSync(new URL(`examples/chat/${file}`, ROOT), 'utf8').replaceAll(
      /'quorate(?:\/([\w.]+))?'/g,
      (_, name = 'index') => JSON.stringify(new URL(`packages/server/dist/programs/${name}.js`, ROOT)),
    );
    writeFileSync(path.join(folder, file), program);
  }
  return folder;
}

test('the chat example delivers each message to users on both servers as plain text, and a reminder to its author', {
  skip: skipWithout('chromium'),
}, async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  const cwd = installChat();
  const faults: string[] = [];
  const opening = (await freePorts(2)).map(async (port) => {
    const child = spawn(process.execPath, ['server.mjs', String(port)], { cwd, stdio: ['ignore', 'pipe', 'inherit'] });
    t.after(() => child.kill('SIGKILL') && once(child, 'exit'));
    await waitUntil(() => child.stdout.read() !== null, 'the server listens');
    const tab = await openTab(browser, `http://localhost:${port}`, faults);
    await tab.getByText(`Connected to localhost:${port}`).waitFor();
    return tab;
  });
  const worker = spawn(process.execPath, ['worker.mjs'], { cwd, stdio: 'inherit' });
  t.after(() => worker.kill('SIGKILL') && once(worker, 'exit'));
  t.after(() => rmSync(cwd, { recursive: true, force: true }));
  const tabs = await Promise.all(opening);

  const texts = ['Grüße from the first server', '<b>bold</b> &amp; <img src=x onerror=alert(1)>'];
  for (const [index, text] of texts.entries()) {
    await tabs[index]?.getByLabel('Message').fill(text);
    await tabs[index]?.keyboard.press('Enter');
    for (const tab of tabs) await tab.getByText(text).waitFor();
  }

  const reminder = 'Reminder: <i>tea</i>';
  await tabs[1]?.getByLabel('Message').fill('/remind <i>tea</i>');
  await tabs[1]?.keyboard.press('Enter');
  await tabs[1]?.getByText(reminder).waitFor();

  for (const tab of tabs) {
    assert.deepEqual(await tab.locator('#log *').allTextContents(), tab === tabs[1] ? [...texts, reminder] : texts);
    await checkAccessibility(tab);
    await screenshot(tab, 'chat');
  }
  assert.deepEqual(faults, []);
});
