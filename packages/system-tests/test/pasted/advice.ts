/** The commands in the product's messages, as its source spells them, each with the way that a reader fills it in. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings quote source code.

/** `quorate-etcd` prints these as one block, which the test takes from moveAdvice() itself. */
export const OF_MOVE_ADVICE: readonly string[] = [
  'quorate snapshot restore isAlone ? dir : SNAPSHOT_FILE ...flags',
  'mv dir kept',
  'mv restored dir',
];

const RESTORE = 'quorate snapshot restore backup.db --data-dir node1 --name node1';

export const FILLED_IN: ReadonlyMap<string, string> = new Map([
  ['etcdctl snapshot save', 'etcdctl snapshot save etcd-snapshot.db'],
  ['etcdctl snapshot save ${SNAPSHOT_FILE}', 'etcdctl snapshot save etcd-snapshot.db'],
  ['openssl pkey -in ${file.name} -out NEW.key', 'openssl pkey -in certificates/alice.key -out NEW.key'],
  ['quorate backup prune --timeline', 'quorate backup prune --env-file node1.env --timeline "$TIMELINE" --yes'],
  ['quorate backup restore', 'quorate backup restore --env-file node1.env --latest'],
  ['quorate compact', 'quorate compact'],
  ['quorate del --prefix PREFIX', 'quorate del --prefix cache/'],
  ['quorate import', 'quorate import everything.jsonl'],
  ['quorate member remove', 'quorate member remove node3'],
  ['quorate member remove --rejoin', 'quorate member remove node3 --rejoin'],
  ['quorate member remove NAME', 'quorate member remove node3'],
  ['quorate queue remove QUEUE ID', 'quorate queue remove mail order-7 order-8'],
  ['quorate snapshot restore', RESTORE],
  ['quorate snapshot restore --help', 'quorate snapshot restore --help'],
  ['quorate snapshot restore file ...flags', RESTORE],
  ['quorate snapshot save FILE --stale --endpoint ADDRESS', 'quorate snapshot save new.db --stale'],
  ['quorate undo', 'quorate undo --prefix config/ --at 14:03'],
  ['quorate undo --prefix PREFIX --revision ${revision}', 'quorate undo --prefix config/ --revision 4'],
]);
