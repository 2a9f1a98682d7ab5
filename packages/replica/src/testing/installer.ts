/** The environment for npm in tests, with the certificates for a registry that tools/run-tests.ts keeps from all other processes. */
export function installerEnvironment(): NodeJS.ProcessEnv {
  const { INSTALLER_CA_CERTS: certificates } = process.env;
  return certificates === undefined ? process.env : { ...process.env, NODE_EXTRA_CA_CERTS: certificates };
}
