/** Reports the variables of the environment that seem meant for Quorate, but set nothing. */
import type { Problems } from './raw-value.js';
import type { ConfigSources } from './sources.js';
import { findAssignedName, isUnknownOwn, SECURITY_VARIABLES, unknownVariableMessage, VARIABLES } from './variables.js';

/** A misspelt name is an error, because it could leave the member without users, TLS or peers. */
export function reportUnknown(env: ConfigSources['env'], { errors, warnings }: Problems): void {
  const unset = SECURITY_VARIABLES.filter((name) => env[name] === undefined);
  for (const name of Object.keys(env).toSorted()) {
    if (VARIABLES.includes(name)) continue;
    if (isUnknownOwn(name, env[name])) errors.push(`environment: ${unknownVariableMessage(name)}`);

    // Docker and systemd pass on a line with two variables as one. A list of scripts may hold the text on purpose.
    const held = findAssignedName(env[name] ?? '', unset);
    if (held !== undefined) warnings.push(`environment: ${held}= is part of another variable's value, and is not set`);
  }
}
