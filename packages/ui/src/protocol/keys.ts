/** The calls of the area "keys". */
export type KeysCalls = Record<never, never>;
