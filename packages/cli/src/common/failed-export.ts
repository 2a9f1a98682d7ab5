/** The last line of an export that has failed half-way. It is not JSON, so that other readers refuse the output too. */
export const FAILED_EXPORT_LINE = 'the export has failed, so this output is incomplete';
