/**
 * Returns the environment for running npm in tests. tools/run-tests.ts unsets NODE_EXTRA_CA_CERTS to make test
 * processes start faster, and replaces their resolver through NODE_OPTIONS. This function restores both variables,
 * because npm must reach the registry.
 */
export function installerEnvironment(): NodeJS.ProcessEnv {
  const { INSTALLER_CA_CERTS: certificates, INSTALLER_NODE_OPTIONS: options } = process.env;
  return {
    ...process.env,
    ...(certificates !== undefined && { NODE_EXTRA_CA_CERTS: certificates }),
    ...(options !== undefined && { NODE_OPTIONS: options }),
  };
}
