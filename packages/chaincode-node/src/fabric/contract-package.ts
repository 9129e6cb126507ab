import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { decodeText } from '@heddle/api/utilities'

/** The metadata of a contract package. */
export interface ContractPackage {
  /**
   * The transactions and parameters in `META-INF/metadata.json` or `contract-metadata/metadata.json`; empty if there is
   * no such file.
   */
  readonly metadata: object
  readonly title: string | undefined
  readonly version: string | undefined
}

/** fabric-shim's bootstrap module. */
interface Bootstrap {
  getMetadata(folder: string): Promise<object>
}

/**
 * Reads the package of a contract module: the nearest enclosing directory whose package.json has a `main`, which
 * fabric-shim requires.
 *
 * @throws fabric-shim's error if the metadata violates its schema
 */
export async function readContractPackage(module: string, requireOfShim: NodeJS.Require): Promise<ContractPackage | undefined> {
  let folder = dirname(fileURLToPath(module))
  for (;;) {
    const file = join(folder, 'package.json')
    const { main, name, version } = existsSync(file) ? (JSON.parse(decodeText(readFileSync(file))) as Record<string, string>) : {}
    if (main !== undefined) {
      const { getMetadata } = requireOfShim('./lib/contract-spi/bootstrap.js') as Bootstrap
      return { metadata: await getMetadata(folder), title: name, version }
    }
    const parent = dirname(folder)
    if (parent === folder) return undefined
    folder = parent
  }
}
