/**
 * Environment for running npm in tests. Restores NODE_EXTRA_CA_CERTS, which npm needs to reach the registry. tools/run-tests.ts unsets
 * that variable so that test processes start faster.
 */
export function installerEnvironment(): NodeJS.ProcessEnv {
  const { INSTALLER_CA_CERTS: certificates } = process.env;
  return certificates === undefined ? process.env : { ...process.env, NODE_EXTRA_CA_CERTS: certificates };
}
