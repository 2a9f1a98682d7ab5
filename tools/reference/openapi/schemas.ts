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

/** Any route may report an error in either form, because the checks of logins and limits precede the route. */
export function errorResponse(description: string): Part {
  return jsonOrText(description, ref('HttpError'));
}

export const HTTP_ERROR: Part = object({ error: STRING, message: STRING }, { earliestMs: INTEGER });

export function parameter(place: 'path' | 'query' | 'header', name: string, schema: Part, description: string): Part {
  return { name, in: place, description, ...(place === 'path' && { required: true }), schema };
}
