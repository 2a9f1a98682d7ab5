/** A migration that cannot continue. The message is for the operator. */
export class MigrationFailure extends Error {
  override readonly name = 'MigrationFailure';
}
