/**
 * Recognizes the variables that Kubernetes sets for each Service, Docker for each link, and pm2 for each application.
 * They begin with its name, so those of `quorate` or `quorate-eu` look like settings.
 */

const ADDRESS = /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_[A-Z_]+)?$/;

/** Returns the environment without those variables. */
export function withoutInjected(
  env: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(Object.entries(env).filter(([name, text = '']) => !isInjected(name, text, env)));
}

function isInjected(name: string, text: string, env: Readonly<Record<string, string | undefined>>): boolean {
  // pm2 puts an application's configuration, as JSON, into a variable with the application's name.
  if (name === env['name'] && text.startsWith('{')) return true;
  if (!/^(?:QUORATE[_.]|SERVICE_RAFT_)/.test(name)) return false;
  // A user who guesses QUORATE_PORT gives a number, and must learn that it is no setting.
  if (name.endsWith('_PORT') && /^(?:tcp|udp|sctp):\/\//.test(text)) return true;

  // A link sets ALIAS_NAME=/container/alias, and copies each variable of the other container to ALIAS_ENV_*.
  const alias = /^\/[^/]+\/([^/]+)$/.exec(text)?.[1];
  if (alias !== undefined && name === `${alias.toUpperCase().replaceAll('-', '_')}_NAME`) return true;
  const linked = /^(.+?)_ENV_/.exec(name)?.[1];
  return ADDRESS.test(name) || (linked !== undefined && env[`${linked}_NAME`]?.startsWith('/') === true);
}
