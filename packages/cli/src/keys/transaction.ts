/** `quorate txn`: builds a transaction from command-line arguments. */
import { type Condition, type Operation, type OperationResult, op, when } from '@quorate/api';
import { printable } from '@quorate/server/common';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import type { ClientFlags } from '../connection/client-command.js';
import { withStore } from '../connection/store.js';
import { etcdctlCondition, etcdctlOperation, isEtcdctlSyntax } from './etcdctl-txn.js';
import { jsonField } from './keys.js';

export interface TxnOptions extends ClientFlags {
  readonly if: readonly string[];
  readonly then: readonly string[];
  readonly else: readonly string[];
}

const CONDITION = /^(?:(exists|absent) ([^]+)|(?:(version|created|changed) )?([^]+?) (=|!=|<|>) ([^]*))$/;

/** Reads `key = value`, `version key > 3`, `exists key` and the like. */
export function conditionOf(text: string): Condition {
  if (isEtcdctlSyntax(text)) return etcdctlCondition(text);

  const [, presence, only = '', target, key = '', comparison, operand = ''] = CONDITION.exec(text) ?? [];
  if (presence !== undefined) return presence === 'exists' ? when.exists(only) : when.absent(only);
  if (comparison !== '=' && comparison !== '!=' && comparison !== '<' && comparison !== '>') {
    throw new CliFailure(
      EXIT.usage,
      `"${printable(text)}" is not a condition: expected a form such as "key = value" or "absent key"`,
    );
  }
  if (target === undefined) return when.value(key, comparison, operand);

  if (!/^\d+$/.test(operand)) {
    throw new CliFailure(EXIT.usage, `"${printable(text)}" must compare against a non-negative integer`);
  }
  const number = Number(operand);
  if (target === 'version') return when.version(key, comparison, number);
  return target === 'created'
    ? when.createRevision(key, comparison, number)
    : when.modRevision(key, comparison, number);
}

const OPERATIONS =
  '"put key value", "get key", "del key", "increment key", "increment key amount", "append key value" or "merge key json"';

/** Parses an operation in one of the forms listed in OPERATIONS. The value is all the text after the key. */
export function operationOf(text: string): Operation {
  const [, name, key = '', value] = /^(put|get|del|increment|append|merge) (\S+)(?: ([^]*))?$/.exec(text) ?? [];
  if (name === 'increment' && /^(-?\d{1,15})?$/.test(value ?? '')) return op.increment(key, Number(value ?? 1));
  if (name === 'append' && value !== undefined) return op.append(key, value);
  if (name === 'merge' && value?.trimStart().startsWith('{') === true) return op.merge(key, value);
  if (name === 'put' && value !== undefined) return op.put(key, value);
  if (name === 'get' && value === undefined) return op.get(key);
  if (name === 'del' && value === undefined) return op.delete(key);
  throw new CliFailure(EXIT.usage, `"${printable(text)}" is not an operation: expected ${OPERATIONS}`);
}

/** Runs the transaction and returns the exit code, which is EXIT.failed if a condition was false. */
export async function txn(io: CliIo, options: TxnOptions): Promise<number> {
  const conditions = options.if.map(conditionOf);
  // Quotes are part of a value, unless the transaction was written for etcdctl.
  const isQuoted = options.if.some(isEtcdctlSyntax);
  const read = (text: string): Operation => (isQuoted ? etcdctlOperation(text) : undefined) ?? operationOf(text);
  const [success, failure] = [options.then.map(read), options.else.map(read)];
  if (success.length + failure.length === 0) {
    throw new CliFailure(EXIT.usage, 'a transaction requires --then or --else');
  }

  return await withStore(io, options, async (store) => {
    const { succeeded, revision, results } = await store
      .txn()
      .when(...conditions)
      .do(...success)
      .otherwise(...failure)
      .commit();

    if (options.json === true) io.out(`${JSON.stringify({ succeeded, revision, results: results.map(fieldsOf) })}\n`);
    else io.out([succeeded ? 'then' : 'else', ...results.map(lineOf)].map((line) => `${line}\n`).join(''));
    return succeeded ? EXIT.ok : EXIT.failed;
  });
}

function fieldsOf(result: OperationResult): unknown {
  if (result.kind === 'delete') return { deleted: result.deleted };
  if (result.kind === 'put') return result.value === undefined ? {} : jsonField('value', result.value);
  const [found] = result.kind === 'range' ? result.keyValues : [];
  return found === undefined ? {} : { ...jsonField('key', found.key), ...jsonField('value', found.value) };
}

function lineOf(result: OperationResult): string {
  if (result.kind === 'delete') return result.deleted === 0 ? 'not found' : 'deleted';
  if (result.kind === 'put') return result.value === undefined ? 'put' : printable(result.value.toString());
  const [found] = result.kind === 'range' ? result.keyValues : [];
  return found === undefined ? 'not found' : printable(found.value.toString());
}
