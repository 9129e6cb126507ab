import { readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { type EcmaScriptModule, parseSync } from 'oxc-parser'

/** The root of the repository. */
export const root: string = resolve(import.meta.dirname, '..')

/** One import of a source file. */
interface Import {
  /** The specifier as written in the source. */
  readonly specifier: string
  /** For a relative import, the path of the imported file relative to the root. */
  readonly target: string | undefined
  /** The names that it takes. `import * as`, `export *` and `import()` list none, and have undefined here. */
  readonly names: readonly string[] | undefined
}

export interface SourceFile {
  /** The path relative to the root, with `/` as the separator. */
  readonly path: string
  readonly text: string
  /** The text with its comments blanked out, so that line numbers stay. */
  readonly code: string
  /** Imports of any kind, including those of types, re-exports and `import()`. */
  readonly imports: readonly Import[]
  readonly exports: EcmaScriptModule['staticExports'][number]['entries']
  readonly isTest: boolean
}

/** Lists the files under a folder, except generated and installed ones. */
export function filesBelow(folder: string): string[] {
  const found: string[] = []
  const walk = (path: string): void => {
    for (const name of readdirSync(path)) {
      const full = join(path, name)
      const isGenerated = ['node_modules', 'dist', '.git', 'vectors', '.heddle', '.cache', 'coverage'].includes(name)
      // A folder among a package's sources is compiled, whatever its name.
      if (isGenerated && !/^packages[\\/][^\\/]+[\\/]src[\\/]/.test(relative(root, full))) continue
      if (statSync(full).isDirectory()) walk(full)
      else found.push(relative(root, full).replaceAll('\\', '/'))
    }
  }
  walk(join(root, folder))
  return found.sort()
}

/** Reads every TypeScript and JavaScript source file under a folder. */
export function sourcesBelow(folder: string): SourceFile[] {
  return filesBelow(folder)
    .filter((path) => /\.([cm]?[jt]s|tsx)$/.test(path) && !path.endsWith('.d.ts'))
    .map(readSource)
}

function readSource(path: string): SourceFile {
  const text = readFileSync(join(root, path), 'utf8')
  const { module, comments } = parseSync(path, text)
  let code = ''
  for (const { start, end } of comments) code += text.slice(code.length, start) + text.slice(start, end).replace(/[^\n]/g, ' ')
  code += text.slice(code.length)

  const importOf = (specifier: string, taken?: readonly { kind: string; name: string | null }[]): Import => ({
    specifier,
    target: specifier.startsWith('.') ? relative(root, resolve(root, dirname(path), specifier)).replaceAll('\\', '/') : undefined,
    names: taken?.every(({ kind }) => kind === 'Name' || kind === 'Default')
      ? taken.map(({ name }) => name ?? 'default')
      : undefined,
  })
  const exports = module.staticExports.flatMap(({ entries }) => entries)
  const imports = [
    ...module.staticImports.map(({ moduleRequest, entries }) =>
      importOf(
        moduleRequest.value,
        entries.map((each) => each.importName),
      ),
    ),
    ...exports.flatMap(({ moduleRequest, importName }) =>
      moduleRequest === null ? [] : importOf(moduleRequest.value, [importName]),
    ),
    // The parser lists neither `import()` in a type nor a re-export of nothing.
    ...[...code.matchAll(/(?:\bimport\(\s*|^export (?:type )?\{\} from )['"`]([^'"`$]+)['"`]/gm)].map((match) =>
      importOf(match[1]!),
    ),
  ]
  return { path, text, code, imports, exports, isTest: /\.(test|fixture)\.[a-z]+$|\/test\//.test(path) }
}

/** Applies a check to each file, and returns its findings with the file's path. */
export function offenses(files: readonly SourceFile[], find: (file: SourceFile) => readonly string[]): string[] {
  return [...new Set(files.flatMap((file) => find(file).map((offense) => `${file.path}: ${offense}`)))]
}
