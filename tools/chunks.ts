/**
 * Merges the chunks that the same entry points load at their start.
 *
 * The bundler also splits by the modules that are loaded on demand, such as each command of the command line.
 * `import 'quorate'` would then read a hundred small files, and each costs most of a millisecond.
 */
import type { OutputChunk, OutputOptions, RolldownOutput } from 'rolldown';

/**
 * Returns the options for a second pass, given the output of the first. The merged chunks form no cycle, because an
 * entry point that loads a chunk also loads that chunk's imports. The modules of `lazyEntries` are loaded on demand,
 * and count as entry points too. Nearly every start loads the first of them, so all that it shares with the others
 * goes into one file.
 */
export function mergingChunks({ output }: RolldownOutput, lazyEntries: readonly string[]): OutputOptions {
  const chunks = output.filter((file): file is OutputChunk => file.type === 'chunk');
  const missing = lazyEntries.filter((id) => !chunks.some(({ moduleIds }) => moduleIds.includes(id)));
  if (missing.length > 0) throw new Error(`bundle.ts lists modules that no program loads: ${missing.join(', ')}`);

  const byFile = new Map(chunks.map((chunk) => [chunk.fileName, chunk]));
  /** For each module, one bit for each entry point that loads the module. */
  const loadedBy = new Map<string, number>();
  const entries = chunks.filter(
    ({ isEntry, moduleIds }) => isEntry || lazyEntries.some((id) => moduleIds.includes(id)),
  );
  for (const [at, entry] of entries.entries()) {
    const loaded = new Set([entry]);
    for (const { imports, moduleIds } of loaded) {
      for (const imported of imports.flatMap((file) => byFile.get(file) ?? [])) loaded.add(imported);
      for (const id of moduleIds) loadedBy.set(id, (loadedBy.get(id) ?? 0) | (1 << at));
    }
  }

  // An entry point keeps its own file.
  for (const { facadeModuleId } of entries) loadedBy.delete(facadeModuleId ?? '');
  const bitsOf = (matches: (entry: OutputChunk) => boolean): number =>
    entries.reduce((bits, entry, at) => (matches(entry) ? bits | (1 << at) : bits), 0);
  const startBit = bitsOf(({ moduleIds }) => moduleIds.includes(lazyEntries[0] ?? ''));
  const eagerBits = bitsOf(({ isEntry }) => isEntry);
  const name = (id: string): string | null => {
    const bits = loadedBy.get(id);
    if (bits === undefined) return null;
    return (bits & (startBit | eagerBits)) === startBit && startBit !== 0 && bits !== startBit
      ? 'start'
      : `shared-${bits}`;
  };
  return { codeSplitting: { includeDependenciesRecursively: false, groups: [{ name, debugName: 'shared' }] } };
}
