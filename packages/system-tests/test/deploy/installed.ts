/** Runs a scenario on the pods of a freshly installed release. */
import type { TestContext } from 'node:test';
import { callerWith, keepsOut } from './callers.js';
import { Pods } from './pods.js';
import { Release } from './release.js';
import { toolFor } from './tools.js';

export interface Installed {
  readonly release: Release;
  readonly pods: Pods;
  /** Like `helm upgrade --reuse-values` with further arguments. */
  readonly upgrade: (...more: readonly string[]) => Promise<void>;
}

/**
 * Installs a release, and runs a scenario on it. With users, callers without a user must get nothing from the first
 * start on. `objects` is YAML that the operator has applied before.
 */
export async function withRelease(
  t: TestContext,
  values: readonly string[],
  scenario: (installed: Installed) => Promise<void>,
  objects = '',
): Promise<void> {
  const helm = toolFor(t, 'helm');
  if (helm === undefined) return;
  const release = await Release.open(helm);
  t.after(() => release.close());
  release.apply(objects);
  await release.install(...values);
  const pods = await Pods.start(release);
  t.after(() => pods.stop());
  const upgrade = async (...more: readonly string[]): Promise<void> => {
    await release.install(...values, ...more);
    await pods.follow();
    await pods.settle();
  };
  const { tls } = pods.credentials;
  await keepsOut(pods.cluster, tls === undefined ? [] : [callerWith({}), callerWith({ tls })], async () => {
    await pods.settle();
    await scenario({ release, pods, upgrade });
  });
}
