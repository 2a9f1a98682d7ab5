/** The setup that the tests of serving the web UI share. */
import { parseConfig } from '../../src/index.js';

export function configOf(env: Record<string, string>): ReturnType<typeof parseConfig> {
  return parseConfig({
    flags: {},
    readFile: () => undefined,
    env: { SERVER_ADDRESS: 'localhost:1', SERVICE_DEBUG: 'true', ...env },
  });
}
