/** Describes the routes at /key. */
import {
  arrayOf,
  BOOLEAN,
  INTEGER,
  json,
  jsonBody,
  mapOf,
  object,
  type Part,
  type Parts,
  parameter,
  ref,
  STRING,
  text,
  textErrors,
} from './schemas.js';

export const CONSISTENCY: Part = parameter(
  'query',
  'consistency',
  { ...STRING, enum: ['linearizable', 'serializable'] },
  'A serializable read needs no leader, and may be stale.',
);

const PARAMETERS = [
  parameter('path', 'key', STRING, 'The key, in which a slash is written as %2F.'),
  parameter(
    'header',
    'If-Match',
    STRING,
    'The ETags of which the key must have one, or * for any. A weak ETag matches too.',
  ),
  parameter('header', 'If-None-Match', STRING, 'The ETags that the key must not have, or * for any.'),
];
const CREATED = text('The key was created.');
const MISSING = text('The key does not exist.');
const UNMET = text('A condition is false.');
const ERRORS = textErrors('An error. After 503, nothing was written. After 504, a write may have been applied.');

export const KEY_SCHEMAS: Parts = {
  ValueByKey: mapOf(STRING),
  KeyHistory: object({ key: STRING, changes: arrayOf(ref('KeyChange')) }),
  KeyChange: object(
    { revision: INTEGER, change: { ...STRING, enum: ['put', 'delete'] } },
    { version: INTEGER, user: STRING, dateMs: INTEGER },
  ),
};

export const KEY_OPERATIONS: Parts = {
  'POST /key': {
    operationId: 'createKey',
    summary: 'Create a key',
    requestBody: jsonBody(object({ key: STRING }, { value: STRING })),
    responses: { 201: CREATED, 409: text('The key exists.'), ...ERRORS },
  },
  'GET /key/{key}': {
    operationId: 'getKey',
    summary: 'Read a key or its history',
    parameters: [...PARAMETERS, CONSISTENCY, parameter('query', 'history', BOOLEAN, 'Returns the newest changes.')],
    responses: {
      200: {
        ...json('The value under its key, or the history.', { oneOf: [ref('KeyHistory'), ref('ValueByKey')] }),
        headers: { ETag: { description: 'A tag that changes with every write to the key.', schema: STRING } },
      },
      304: { description: 'The key has a tag of If-None-Match.' },
      404: MISSING,
      406: text('The value is not UTF-8.'),
      412: UNMET,
      ...ERRORS,
    },
  },
  'PUT /key/{key}': {
    operationId: 'putKey',
    summary: 'Create or update a key',
    parameters: PARAMETERS,
    requestBody: jsonBody(object({ value: STRING })),
    responses: { 200: text('The key was updated.'), 201: CREATED, 412: UNMET, ...ERRORS },
  },
  'DELETE /key/{key}': {
    operationId: 'deleteKey',
    summary: 'Delete a key',
    parameters: PARAMETERS,
    responses: { 200: text('The key was deleted.'), 404: MISSING, 412: UNMET, ...ERRORS },
  },
};
