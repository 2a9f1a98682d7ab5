/** Builds the parts of an OpenAPI 3.0 document. */

export type Part = Readonly<Record<string, unknown>>;
export type Parts = Readonly<Record<string, Part>>;

export const STRING: Part = { type: 'string' };
export const BOOLEAN: Part = { type: 'boolean' };
export const INTEGER: Part = { type: 'integer', format: 'int64' };
export const NUMBER: Part = { type: 'number', format: 'double' };

export function ref(name: string): Part {
  return { $ref: `#/components/schemas/${name}` };
}

export function arrayOf(items: Part): Part {
  return { type: 'array', items };
}

export function mapOf(values: Part): Part {
  return { type: 'object', additionalProperties: values };
}

export function object(required: Parts, optional: Parts = {}): Part {
  const names = Object.keys(required);
  return { type: 'object', ...(names.length > 0 && { required: names }), properties: { ...required, ...optional } };
}

export function jsonBody(schema: Part): Part {
  return { required: true, content: { 'application/json': { schema } } };
}

export function json(description: string, schema: Part): Part {
  return { description, content: { 'application/json': { schema } } };
}

export function text(description: string): Part {
  return { description, content: { 'text/plain': { schema: STRING } } };
}

export function jsonOrText(description: string, schema: Part): Part {
  return { description, content: { 'application/json': { schema }, 'text/plain': { schema: STRING } } };
}

/** A generated client parses a response by the first media type of its status, and can read any response as text. */
export function textOrJson(description: string, schema: Part): Part {
  return { description, content: { 'text/plain': { schema: STRING }, 'application/json': { schema } } };
}

/** The errors of a route that reports its own as text. The checks of logins precede the route, and respond in JSON. */
export function textErrors(description: string): Parts {
  return {
    401: json('The login is missing or wrong.', ref('HttpError')),
    403: jsonOrText('The caller lacks the permission.', ref('HttpError')),
    default: textOrJson(description, ref('HttpError')),
  };
}

/** The errors of a route that reports its own in JSON. The limits precede the route, and respond with text. */
export function jsonErrors(description: string): Parts {
  return {
    413: text('The request is too large.'),
    429: textOrJson('The caller has sent too many requests.', ref('HttpError')),
    503: textOrJson('The member cannot serve the request now. Nothing was changed.', ref('HttpError')),
    default: jsonOrText(description, ref('HttpError')),
  };
}

export const HTTP_ERROR: Part = object({ error: STRING, message: STRING }, { earliestMs: INTEGER });

export function parameter(place: 'path' | 'query' | 'header', name: string, schema: Part, description: string): Part {
  return { name, in: place, description, ...(place === 'path' && { required: true }), schema };
}
