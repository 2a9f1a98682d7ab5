/** Tests the build step that turns `#private` class members into ordinary properties in the bundled executables. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { withPlainMembers } from '../plain-members.js';

/**
 * Converts a script's `#private` members to ordinary properties, and returns the converted script. Asserts that both
 * versions of the script evaluate to the same value.
 */
function changed(script: string): string {
  const plain = withPlainMembers(script, 'script.js');
  assert.equal(runInNewContext(plain), runInNewContext(script));
  return plain;
}

test('transpiling private class members preserves behaviour and leaves string literals unchanged', () => {
  const plain = changed(`class A {
    static #count = 1;
    #given;
    #late;
    constructor(given) { this.#given = given; }
    get #twice() { return 2 * this.#given; }
    #text() { return 'µ this.#given ' + this.#twice + this?.#late + A.#count; }
    text() { return this.#text(); }
  }
  new A(4).text()`);
  assert.deepEqual(plain.match(/#\w+/g), ['#given']);
});

test('transpiled private class members do not collide with public, superclass or subclass members', () => {
  const plain = changed(`class A { #x = 1; x = 2; a() { return this.#x; } }
  class B extends A { #x = 3; b() { return this.#x; } }
  var C = class extends B { #x = 4; c() { return this.#x; } };
  const c = new C();
  [c.x, c.a(), c.b(), c.c()].join()`);
  assert.doesNotMatch(plain, /#/);
});

test('a transpiled "#field in object" check is true only for instances of the class', () => {
  changed('class A { #x; static has(a) { return #x in a; } } [A.has(new A()), A.has({ $x: 1 })].join()');
});
