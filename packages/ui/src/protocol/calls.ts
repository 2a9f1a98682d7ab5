/** All calls of the page, by name. */

export type Calls = {
  session: {
    request: object;
    response: {
      needsLogin: boolean;
      isReadOnly: boolean;
      user?: string;
      member?: string;
      version: string;
      endpoint?: string;
      hasPlayground: boolean;
    };
  };
  login: { request: { user: string; password: string }; response: { token: string } };
  stream: { request: object; message: object };
};
