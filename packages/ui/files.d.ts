/** Declares the built page. tools/page.ts writes the module itself. */

export interface PageFile {
  /** The value of the header Content-Type. */
  readonly type: string;
  /** The content, compressed with gzip, in base64. */
  readonly gzip: string;
  /** The content, compressed with Brotli, in base64. */
  readonly brotli: string;
}

/** The page's files by name. All names but `index.html` and `licenses.txt` hold a hash of the content. */
export declare const PAGE_FILES: Readonly<Record<string, PageFile>>;
