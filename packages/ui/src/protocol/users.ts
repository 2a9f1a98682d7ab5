/** The calls of the area "users". */
export type UsersCalls = Record<never, never>;
