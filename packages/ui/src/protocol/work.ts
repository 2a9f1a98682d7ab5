/** The calls of the area "work". */
export type WorkCalls = Record<never, never>;
