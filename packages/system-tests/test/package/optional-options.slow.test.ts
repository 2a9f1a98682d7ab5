/**
 * `tsc --init` turns on `exactOptionalPropertyTypes`. A function can then pass its own optional parameter on only to an
 * option whose type includes `undefined`.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import type ts from '../../../../node_modules/@arethetypeswrong/core/node_modules/typescript/lib/typescript.js';
import { packedArchive } from './application.js';
import { compiler, isPublic, loadDeclarations } from './exported-results.js';

/**
 * Types that hold no options, by file or name. Quorate also returns or passes these records, so `undefined` in their
 * types would break the programs that read them.
 */
const RECORDS = [
  /^(replica|state-machine|server\/(config|etcd|tls)|simulator\/world)\//,
  // The server derives this partial copy of the options from etcd's flags.
  / OpenOptions\.dir$/,
  /\/backend\.d\.ts /,
  / (KeyValue|MemberMetrics|MemberStatus|JoinRequest|MachineScenario)\./,
];
/** The bounds of a selection of keys. An undefined one, as after a typo, would select too many keys. */
const SELECTIONS = / (AuthKeys|KeySelection|SelectionOptions|RangeOptions)\.(key|prefix|from|to)$/;
/** Interfaces whose optional fields are parts of an implementation. */
const IMPLEMENTED = / (ActivityClock\.|Cluster\.check|MachineUnderTest\.|NetworkInput\.|ServerModules\.)/;

/** Returns the optional fields, in all that a program can pass to the entry points, that refuse `undefined`. */
function fieldsRefusingUndefined(dist: string): string[] {
  const entries = readdirSync(path.join(dist, 'types')).map((file) => path.join(dist, 'types', file));
  const whole = loadDeclarations(entries);
  const checker = whole.getTypeChecker();
  const [seenInputs, seenOutputs] = [new Set<unknown>(), new Set<unknown>()];
  const found = new Set<string>();

  function visit(type: ts.Type, isInput: boolean): void {
    const seen = isInput ? seenInputs : seenOutputs;
    const isNew = (part: unknown): boolean => !seen.has(part) && Boolean(seen.add(part));
    if (!isNew(type)) return;
    if (type.flags & compiler.TypeFlags.TypeParameter) return visit(type.getConstraint() ?? type, isInput);
    if (type.isUnionOrIntersection()) return type.types.forEach((part) => visit(part, isInput));
    if ((type.flags & compiler.TypeFlags.Object) === 0) return;
    // A program gets the instances of classes from Quorate, even those that it passes back.
    if (isInput && (type.getSymbol()?.flags ?? 0) & compiler.SymbolFlags.Class) return visit(type, false);

    for (const argument of checker.getTypeArguments(type as ts.TypeReference)) visit(argument, isInput);
    for (const index of checker.getIndexInfosOfType(type)) visit(index.type, isInput);

    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      if (!isPublic(signature.declaration) || !isNew(signature.declaration)) continue;
      for (const parameter of signature.parameters) visit(checker.getTypeOfSymbol(parameter), !isInput);
      visit(signature.getReturnType(), isInput);
    }

    for (const field of type.getProperties()) {
      const [declaration] = field.declarations ?? [];
      if (declaration === undefined || !isPublic(declaration)) continue;
      const value = checker.getTypeOfSymbol(field);
      const isOption = isInput && (field.flags & compiler.SymbolFlags.Optional) !== 0;
      // The compiler has a separate type for an omitted field, which only prints as `undefined`.
      if (isOption && value.isUnion() && !value.types.includes(checker.getUndefinedType())) {
        const owner = compiler.findAncestor(declaration, (node) => compiler.isSourceFile(node.parent));
        const name = compiler.getNameOfDeclaration(owner as ts.DeclarationStatement)?.getText();
        const file = path.relative(path.join(dist, 'require'), declaration.getSourceFile().fileName);
        found.add(`${file.replaceAll(path.sep, '/')} ${name}.${field.name}`);
      }
      visit(value, isInput);
    }
  }

  for (const entry of entries) {
    const module = checker.getSymbolAtLocation(whole.getSourceFile(entry) as ts.SourceFile) as ts.Symbol;
    visit(checker.getTypeOfSymbol(module), false);
  }
  assert.ok(seenInputs.size > 100, 'the search has not reached the options');
  return [...found]
    .filter((field) => ![...RECORDS, SELECTIONS, IMPLEMENTED].some((kind) => kind.test(field)))
    .toSorted();
}

test('every optional option of the public API accepts undefined', async () => {
  const fields = fieldsRefusingUndefined(path.join(await packedArchive(), '..', '..', 'dist'));
  assert.ok(fields.length === 0, `add "| undefined" to these types:\n${fields.join('\n')}`);
});
