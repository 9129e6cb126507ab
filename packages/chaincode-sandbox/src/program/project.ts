import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname, isAbsolute, join, relative, sep } from 'node:path'
import { decodeText } from '@heddle/api/utilities'
import type { ReadPolicy } from '@heddle/chaincode-node'
import { MAX_PROGRAM_BYTES } from '../limits.ts'

/** The built code of `@heddle/contract` beside this package, which is outside `node_modules` in a clone of Heddle. */
const CONTRACT_LIBRARY = join(import.meta.dirname, '../../../contract/dist')

function isWithin(folder: string, path: string): boolean {
  const rest = relative(folder, path)
  return rest.split(sep)[0] !== '..' && !isAbsolute(rest)
}

function ancestorsOf(path: string): string[] {
  const parent = dirname(path)
  return parent === path ? [] : [parent, ...ancestorsOf(parent)]
}

/**
 * The files that a chaincode may import: those of the nearest folder with a package.json (or else of the main file's
 * folder), and the packages that are installed for it in a `node_modules` folder further up. A project may also link to
 * the packages that are installed with Heddle itself.
 */
export class Project {
  readonly root: string
  readonly main: string
  private readonly folders: readonly string[]
  private readonly texts = new Map<string, string>()
  private readonly policy: ReadPolicy
  private bytes = 0

  constructor(main: string, policy: ReadPolicy) {
    this.policy = policy
    this.main = realpathSync(main)
    this.root = ancestorsOf(this.main).find((folder) => existsSync(join(folder, 'package.json'))) ?? dirname(this.main)
    policy.addPackage(this.main, this.root)
    const above = [...ancestorsOf(this.root), ...ancestorsOf(import.meta.dirname)]
    this.folders = [this.root, ...above.map((folder) => join(folder, 'node_modules')), CONTRACT_LIBRARY]
  }

  idOf(path: string): string {
    return relative(this.root, path).replaceAll(sep, '/')
  }

  /** Whether a file may import a path. The project's own files reach packages outside only by name. */
  mayImport(importer: string, path: string): boolean {
    return isWithin(this.root, importer) ? isWithin(this.root, path) : this.contains(path)
  }

  /** Reads a file, after following symbolic links. Returns undefined unless it is a regular file of the project. */
  read(path: string): string | undefined {
    if (!existsSync(path)) return undefined
    const real = realpathSync(path)
    const stats = statSync(real)
    if (!this.contains(real) || !stats.isFile()) return undefined
    if (!this.texts.has(real)) {
      this.bytes += stats.size
      if (this.bytes > MAX_PROGRAM_BYTES) throw new Error(`its modules exceed ${MAX_PROGRAM_BYTES / 2 ** 20} MiB; import less`)
      const content = readFileSync(real)
      const refusal = this.policy.refusalOfImport(real, content)
      if (refusal !== undefined) throw new Error(`it may not import ${this.idOf(real)}, because ${refusal}`)
      this.texts.set(real, decodeText(content, { fatal: false }))
    }
    return this.texts.get(real)
  }

  private contains(path: string): boolean {
    return this.folders.some((folder) => isWithin(folder, path))
  }
}
