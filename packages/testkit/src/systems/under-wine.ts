/**
 * Works around faults of Wine that Windows does not have. `make test-windows` loads this file into every Node.js
 * process.
 */
import module from 'node:module';

interface Resolved {
  readonly url: string;
}
type Resolve = (specifier: string, context: object) => Resolved;

// Wine does not reveal that the workspaces in node_modules are links. A module would be loaded under both of its paths.
(module as unknown as { registerHooks(hooks: object): void }).registerHooks({
  resolve: (specifier: string, context: object, resolve: Resolve): Resolved => {
    const { url, ...rest } = resolve(specifier, context);
    return { ...rest, url: url.split('node_modules/@quorate').join('packages') };
  },
});

// Under Wine 8, a socket cannot connect if TCP keep-alive was switched on before.
const { TCP } = (process as unknown as { binding(name: string): { TCP: { prototype: object } } }).binding('tcp_wrap');
Object.assign(TCP.prototype, { setKeepAlive: (): number => 0 });
