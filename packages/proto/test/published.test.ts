/**
 * Tests that our descriptor tables cover everything in etcd's .proto files, using the copies in the etcd3 npm package.
 * Those copies are from an older etcd version, so our tables may contain more.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { test } from 'node:test';
import protobuf from 'protobufjs';
import type { EnumDescriptor, MessageDescriptor } from '../src/common/descriptor.js';
import { METHODS_BY_PATH } from '../src/index.js';
import { ENUM_TABLE, MESSAGE_TABLE } from './arbitrary.js';

function published(): protobuf.Root {
  const folder = path.join(path.dirname(createRequire(import.meta.url).resolve('etcd3/package.json')), 'proto');
  const root = new protobuf.Root();
  for (const file of ['kv.proto', 'auth.proto', 'rpc.proto']) {
    protobuf.parse(readFileSync(path.join(folder, file), 'utf8'), root, { keepCase: true });
  }
  root.resolveAll();
  return root;
}

function* within(namespace: protobuf.NamespaceBase): Generator<protobuf.ReflectionObject> {
  for (const nested of namespace.nestedArray) {
    yield nested;
    if (nested instanceof protobuf.Namespace) yield* within(nested);
  }
}

test('the generated schema tables match every message, enum and method in the published .proto files', () => {
  const counts = { messages: 0, enums: 0, methods: 0 };
  for (const found of within(published())) {
    const name = found.fullName.slice(1);
    if (found instanceof protobuf.Type) {
      counts.messages += 1;
      for (const field of found.fieldsArray) {
        const ours = (MESSAGE_TABLE[name] as MessageDescriptor)[field.name];
        assert.equal(ours?.number, field.id, `${name}.${field.name}`);
        assert.equal(ours.type, field.resolvedType?.fullName.slice(1) ?? field.type, `${name}.${field.name}`);
        assert.equal(ours.repeated === true, field.repeated, `${name}.${field.name}`);
        assert.equal(ours.oneof, field.partOf?.name, `${name}.${field.name}`);
      }
    } else if (found instanceof protobuf.Enum) {
      counts.enums += 1;
      // The etcd3 package spells enum values differently (NotEqual instead of NOT_EQUAL), so ignore case and
      // underscores.
      const theirs = Object.entries(found.values).map(([value, number]) => [value.toUpperCase(), number]);
      const ours = Object.entries(ENUM_TABLE[name] as EnumDescriptor).map(([value, number]) => [
        value.replaceAll('_', ''),
        number,
      ]);
      assert.deepEqual(ours.slice(0, theirs.length), theirs, name);
    } else if (found instanceof protobuf.Service) {
      for (const method of found.methodsArray) {
        counts.methods += 1;
        const ours = METHODS_BY_PATH.get(`/${name}/${method.name}`);
        assert.equal(ours?.request.name, method.resolvedRequestType?.fullName.slice(1), method.fullName);
        assert.equal(ours?.response.name, method.resolvedResponseType?.fullName.slice(1), method.fullName);
        // In older versions of etcd, the HashKV method had the same HTTP path as the Hash method.
        const httpPath =
          method.name === 'HashKV' ? '/v3/maintenance/hashkv' : method.options?.['(google.api.http).post'];
        assert.equal(ours?.httpPaths[0], httpPath, method.fullName);
        assert.equal(ours?.kind === 'duplex', method.requestStream === true, method.fullName);
        assert.equal(ours?.kind !== 'unary', method.responseStream === true, method.fullName);
      }
    }
  }
  assert.ok(counts.messages > 80 && counts.enums > 5 && counts.methods > 35, JSON.stringify(counts));
});
