/**
 * Returns the environment for running npm in tests. tools/run-tests.ts unsets NODE_EXTRA_CA_CERTS to make test
 * processes start faster. This function restores the variable, because npm needs it to reach the registry.
 */
export function installerEnvironment(): NodeJS.ProcessEnv {
  const { INSTALLER_CA_CERTS: certificates } = process.env;
  return certificates === undefined ? process.env : { ...process.env, NODE_EXTRA_CA_CERTS: certificates };
}
