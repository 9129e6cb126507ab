import { type Dirent, readdirSync } from 'node:fs'
import { readdir } from 'node:fs/promises'

/** Matches the name of a foreign entry. The name of a folder must end with a slash, because a channel may be called `main.bak`. */
export const FOREIGN_ENTRY = new RegExp(
  [
    // Hidden entries, such as .DS_Store, .gitignore and the ..data of a mounted secret. Only the durable marks of logs are ours.
    /^\.(?!\w.*\.durable$)|^\._/,
    // What file systems and file managers create.
    /^(?:lost\+found|__MACOSX|@eaDir|\$RECYCLE\.BIN|System Volume Information)\/?$/,
    /^(?:[Tt]humbs\.db|ehthumbs\.db|[Dd]esktop\.ini|Icon\r)$|:Zone\.Identifier$/,
    // The backups of editors and of patch tools.
    /~\/?$|^#.*#$|\.(?:bak|orig|swp)$/,
  ]
    .map(({ source }) => source)
    .join('|'),
)

/** Returns whether an entry of a folder was left there by the operating system, an editor or another tool. */
export function isForeignEntry(entry: Pick<Dirent, 'name' | 'isDirectory'>): boolean {
  return FOREIGN_ENTRY.test(entry.isDirectory() ? `${entry.name}/` : entry.name)
}

/**
 * Returns the sorted names of a folder's entries, without foreign ones such as `lost+found`, `.DS_Store` and the backups of editors.
 *
 * @throws the error of `readdir`
 */
export async function listFolder(folder: string): Promise<string[]> {
  return ownNames(await readdir(folder, { withFileTypes: true }))
}

/** Like {@link listFolder}. */
export function listFolderSync(folder: string): string[] {
  return ownNames(readdirSync(folder, { withFileTypes: true }))
}

function ownNames(entries: readonly Dirent[]): string[] {
  return entries.flatMap((entry) => (isForeignEntry(entry) ? [] : entry.name)).sort()
}
