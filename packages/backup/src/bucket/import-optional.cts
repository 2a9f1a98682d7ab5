/**
 * Imports a package that may not be installed. An application's bundler would fail or warn if it looked for that
 * package. The hints below prevent this, and reach the bundler because our own build copies CommonJS files unchanged.
 */
const importOptional = (name: string): Promise<unknown> => import(/* webpackIgnore: true */ /* @vite-ignore */ name);

// @ts-expect-error: `erasableSyntaxOnly` forbids the only typed export that CommonJS has.
export = importOptional;
