/** Checks the Node.js version. This file has no imports, so that it still loads on unsupported versions. */

/** Supported Node.js versions as a semver range. A test compares it with `engines` in the root's package.json. */
export const NODE_VERSIONS = '^20.19 || >=22.12';

/** Returns an error message, or undefined if the version is supported. */
export function versionProblem(version: string): string | undefined {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const isGood = major === 20 ? minor >= 19 : major === 22 ? minor >= 12 : major > 22;
  return isGood
    ? undefined
    : `Quorate requires Node.js 20.x (20.19 or later), or 22.12 or later; this is Node.js ${version}`;
}

/** Returns an error message if the runtime is Bun, which cannot run a server. `versions` is process.versions. */
export function serverProblem(versions: Readonly<Record<string, string | undefined>>): string | undefined {
  return versions['bun'] === undefined
    ? undefined
    : `the server does not run on Bun (found ${versions['bun']}), ` +
        'whose node:http would execute requests twice: start it with Node.js or Deno';
}

/** Exits with a one-line error if Node.js is too old. */
export function requireNodeVersion(): void {
  const problem = versionProblem(process.versions.node);
  if (problem === undefined) return;
  process.stderr.write(`${problem}\n`);
  process.exit(1);
}
