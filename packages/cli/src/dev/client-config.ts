import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

/** The default data folder of `heddle dev`, relative to the working directory. */
export const DEV_FOLDER = '.heddle/dev'

/** The file in that folder which describes the network to client commands. It exists while the network runs. */
export const CLIENT_CONFIG_FILE = 'client.json'

/** The name of the network in that file. */
export const DEV_NETWORK = 'dev'

/** Returns the client configuration of a `heddle dev` that was started in this folder or in one of its ancestors. */
export function findDevConfig(folder: string): string | undefined {
  const path = join(folder, DEV_FOLDER, CLIENT_CONFIG_FILE)
  if (existsSync(path)) return path
  return dirname(folder) === folder ? undefined : findDevConfig(dirname(folder))
}

/** Returns whether `heddle dev` has written a network file. */
export function isDevConfig(path: string): boolean {
  try {
    return basename(path) === CLIENT_CONFIG_FILE && JSON.parse(readFileSync(path, 'utf8')).name === DEV_NETWORK
  } catch {
    // The command reports this when it loads the file.
    return false
  }
}
