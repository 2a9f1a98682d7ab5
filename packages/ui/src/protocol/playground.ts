/** The calls of the area "playground". */
export type PlaygroundCalls = Record<never, never>;
