/** Finds the library bcryptjs. This file is CommonJS, because the bundlers of applications follow a plain require(). */
import type * as Bcrypt from 'bcryptjs';

const library = {
  load: (): typeof Bcrypt => require('bcryptjs') as typeof Bcrypt,
  /** Returns the path from which a worker thread can load the library. Inside a bundle, the result is not a path. */
  path: (): unknown => {
    try {
      return require.resolve('bcryptjs');
    } catch {
      return undefined;
    }
  },
};

// @ts-expect-error: `erasableSyntaxOnly` forbids the only typed export that CommonJS has.
export = library;
