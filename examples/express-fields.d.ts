// The fields that the examples add to Express's objects. An application in TypeScript declares its own in the same way.
export type User = { role: string };

declare module 'express-session' {
  interface SessionData {
    visits: number;
    login: { user: string; logouts: number };
  }
}

declare module 'node:http' {
  interface IncomingMessage {
    user: User;
  }
}
