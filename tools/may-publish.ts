/**
 * Fails unless the release workflow may publish the name in NPM_PACKAGE: `node tools/may-publish.ts REGISTRY`.
 *
 * Like npm, this program tries the workflow's own identity first, and then NPM_TOKEN. It imports nothing and runs
 * uncompiled, so that no dependency's code runs beside the credentials.
 */
const { NPM_PACKAGE: name = '', NPM_TOKEN: npmToken } = process.env;
const registry = process.argv[2]?.replace(/\/$/, '') ?? fail('usage: node tools/may-publish.ts REGISTRY');
const escapedName = name.replace('/', '%2f');

function fail(message: string): never {
  console.error(message);
  process.exit(1);
}

function request(url: string | URL, token: string, method = 'GET'): Promise<Response> {
  return fetch(url, { method, headers: { accept: 'application/json', authorization: `Bearer ${token}` } });
}

async function bodyOf<Body>(response: Response, failure: string): Promise<Body> {
  if (!response.ok) fail(`${failure} (HTTP ${response.status})`);
  return (await response.json()) as Body;
}

/** Whether the registry accepts GitHub's OIDC token of this job for the package. */
async function isTrustedPublisher(): Promise<boolean> {
  const { ACTIONS_ID_TOKEN_REQUEST_URL: issuer, ACTIONS_ID_TOKEN_REQUEST_TOKEN: jobToken } = process.env;
  if (!issuer || !jobToken) return false;

  const url = new URL(issuer);
  url.searchParams.set('audience', `npm:${new URL(registry).hostname}`);
  const { value } = await bodyOf<{ value: string }>(await request(url, jobToken), 'GitHub issued no OIDC token');

  const exchange = await request(`${registry}/-/npm/v1/oidc/token/exchange/package/${escapedName}`, value, 'POST');
  if (exchange.status >= 500) fail(`cannot look up the trusted publishers of ${name} (HTTP ${exchange.status})`);
  return exchange.ok;
}

/** Fails unless the token's user maintains the package, or the name is free and in nobody else's scope. */
async function checkOwner(token: string): Promise<void> {
  const get = (route: string): Promise<Response> => request(`${registry}/${route}`, token);
  const { username } = await bodyOf<{ username: string }>(await get('-/whoami'), 'npm did not accept NPM_TOKEN');

  const existing = await get(escapedName);
  if (existing.status !== 404) {
    const { maintainers } = await bodyOf<{ maintainers?: { name: string }[] }>(existing, `cannot look up ${name}`);
    if (maintainers?.some((user) => user.name === username)) return;
    fail(`${name} is somebody else's package: set NPM_PACKAGE to a name such as @${username}/quorate`);
  }

  const scope = /^@(.+)\//.exec(name)?.[1];
  if (scope === undefined || scope === username) return;
  const members = await bodyOf<object>(
    await get(`-/org/${scope}/user`),
    `NPM_TOKEN cannot read the organization ${scope}`,
  );
  if (!Object.hasOwn(members, username)) fail(`${username} is not a member of the organization ${scope}`);
}

if (!/^(?:@[a-z\d][a-z\d._-]*\/)?[a-z\d][a-z\d._-]*$/.test(name)) {
  fail(`the repository's variable NPM_PACKAGE is '${name}': expected a name in lower case, such as @scope/quorate`);
}
if (!(await isTrustedPublisher())) {
  if (!npmToken) {
    fail(`${name} does not trust this workflow, and NPM_TOKEN is not set: see docs/internals/releasing.md`);
  }
  await checkOwner(npmToken);
}
console.log(`this workflow may publish ${name}`);
