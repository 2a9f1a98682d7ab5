/** Environment for running npm in tests. Restores the registry's CA certificates, which tools/run-tests.ts hides from other processes. */
export function installerEnvironment(): NodeJS.ProcessEnv {
  const { INSTALLER_CA_CERTS: certificates } = process.env;
  return certificates === undefined ? process.env : { ...process.env, NODE_EXTRA_CA_CERTS: certificates };
}
