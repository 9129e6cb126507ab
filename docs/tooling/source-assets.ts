// The build writes these files, and the source viewer fetches them in the browser.

/** A JSON array with the paths of all text files. */
export const SOURCE_INDEX = 'files/index.json'

/** Static hosts hide names that begin with a dot, and would serve an HTML file as a page. */
export const sourceAsset = (path: string): string => `files/${path.replace(/(^|\/)\./g, '$1dot-')}.txt`
