// Finds the files that a chaincode loads, so that `heddle dev` can ignore the application around it. The sources are searched instead of
// parsed, and a doubt counts as a use: a needless deployment costs a second, but a missed one leaves old code running.

import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, extname, isAbsolute, join, relative, resolve, sep } from 'node:path'
import { declaredModule, isForeignEntry } from '@heddle/sdk/host'
import { goModuleOf, isJavaOutput } from '../chaincode/project.ts'
import { isWithin } from '../is-within.ts'
import { MAX_HASHED_INPUT_BYTES } from '../limits.ts'
import { readManifest } from '../packages/manifest.ts'
import type { ChaincodeProject } from './project.ts'

/** The names of what package managers, builds and editors write. */
export const isIgnoredName = (name: string): boolean =>
  /^(node_modules|dist|coverage)$/.test(name) || isForeignEntry({ name, isDirectory: () => false })

const SCRIPT = /\.[cm]?[jt]sx?$/
const IMPORT = /\b(?:from|import|require)\s*\(?\s*(['"`])([^\n'"`$]+)\1/g
/** A method named `require` loads nothing, unless it is that of a module. The tables of a typed contract have one. */
const COMPUTED_IMPORT = /(?:^|[^.\w]|\.\.\.|module\.|main\.)(?:import|require)\s*\(\s*(?!\s|(['"`])[^\n'"`$]*\1\s*[,)])/
const READS_FILES = /\b(?:[rR]eadFile|readdir|ReadDir|createReadStream|openSync|os\.Open)/
/** The closing quote is not consumed, so that an apostrophe in a comment cannot hide the string after it. */
const STRING = /['"`}]([^\n'"`$]{1,200})(?=['"`$])/g
const NODE_SETTINGS = /^(package(-lock)?\.json|npm-shrinkwrap\.json|yarn\.lock|pnpm-lock\.yaml|tsconfig.*\.json)$/
const BUNDLER_SETTINGS = /^(webpack|rollup|rolldown|tsup|tsdown|vite|babel)\.config\./

/** Returns the files from which a project's chaincode is built, or which it reads. */
export function inputsOf({
  folder,
  type,
  name = '',
}: Pick<ChaincodeProject, 'folder' | 'type'> & { readonly name?: string }): string[] {
  const code = type === 'node' ? nodeInputs(folder, name) : type === 'golang' ? goInputs(folder) : javaInputs(folder)
  const metadata = ['META-INF', 'contract-metadata'].flatMap((name) => filesIn(join(folder, name)))
  return [...new Set([...code, ...metadata])].sort()
}

/** Returns a value that changes with the names and the contents of these files. */
export function digestOf(files: readonly string[]): string {
  const hash = createHash('sha256')
  for (const path of files) {
    const { size = 0, mtimeMs } = statOf(path) ?? {}
    hash.update(`${path}\0${size}\0${size > MAX_HASHED_INPUT_BYTES ? mtimeMs : textOf(path, 'latin1')}\0`)
  }
  return hash.digest('hex')
}

function nodeInputs(folder: string, chaincode: string): string[] {
  const manifest = manifestOf(folder)
  const declared = contractOf(folder, chaincode)
  const main = resolve(folder, declared ?? String(manifest.main ?? 'index.js'))
  const tsconfig = textOf(join(folder, 'tsconfig.json'))
  const setting = (name: string) => new RegExp(`^[^/\\n]*"${name}"\\s*:\\s*"([^"]*)"`, 'm').exec(tsconfig)?.[1]
  const outputs = ['dist', 'build', 'out', setting('outDir') ?? []].flat().map((name) => resolve(folder, name))
  const outputOf = (path: string) => outputs.find((output) => output !== folder && isWithin(output, path))
  const sourcesOf = (path: string): string[] => {
    const output = outputOf(path)
    if (output === undefined) return moduleAt(path)
    return ['src', '.', setting('rootDir') ?? '.'].flatMap((root) => moduleAt(resolve(folder, root, relative(output, path))))
  }
  // A compiler writes into a folder of its own, or else among the sources. Chaincode may log to its working directory.
  const isAmongSources = tsconfig !== '' && outputOf(main) === undefined && !/^[^/\n]*"noEmit"\s*:\s*true/m.test(tsconfig)
  const written = isAmongSources ? /\.([cm]?js|map|d\.[cm]?ts|tsbuildinfo|log)$|\blib[/\\].*\.json$/ : /\.(tsbuildinfo|log)$/
  const isWritten = (path: string) => outputOf(path) !== undefined || written.test(relative(folder, path))
  const ownFiles = (path: string) => filesIn(path, isWritten)

  const entry = sourcesOf(main).filter((path) => !isWritten(path))
  const hasAliases = manifest.imports !== undefined || /^[^/\n]*"(paths|baseUrl)"\s*:/m.test(tsconfig)
  const top = filesIn(folder, (path) => dirname(path) !== folder)
  const named = (pattern: RegExp) => top.filter((path) => pattern.test(relative(folder, path)))
  // The peer runs these scripts under the same conditions. In other packages they belong to the application.
  const isCompiled = tsconfig !== '' || outputOf(main) !== undefined || !isFile(main)
  const isStarted = declared === undefined && /fabric-(shim|contract-api|chaincode-node)/.test(JSON.stringify(manifest))
  const scripts = [...(isCompiled ? ['build', 'compile', 'prestart'] : []), ...(isStarted ? ['start'] : [])]
  const inScripts = scriptWords({ start: 'node server.js', ...manifest.scripts }, scripts).map((word) => resolve(folder, word))
  const found = new Set([
    ...entry,
    // Without the source of the entry point, or with aliases, imports do not show what belongs to the chaincode.
    ...(entry.length === 0 || hasAliases ? ownFiles(folder).filter((path) => SCRIPT.test(path)) : []),
    ...inScripts.flatMap(sourcesOf).filter((path) => !isWritten(path)),
    ...(outputOf(main) === undefined ? [] : named(BUNDLER_SETTINGS)),
  ])
  const texts = new Map<string, string>()
  for (const file of found) {
    if (!SCRIPT.test(file)) continue
    const text = textOf(file)
    const imported = [...text.matchAll(IMPORT)].flatMap(([, , name]) =>
      name!.startsWith('.') ? sourcesOf(resolve(dirname(file), name!)) : linkedModule(name!, file),
    )
    const isOwn = isWithin(folder, file)
    const nearby = isOwn && COMPUTED_IMPORT.test(text) ? ownFiles(dirname(file)).filter((path) => SCRIPT.test(path)) : []
    for (const path of [...imported, ...nearby]) found.add(path)
    if (isOwn) texts.set(file, text)
  }
  // A build script may copy files or generate code from them.
  const copied = inScripts.flatMap(ownFiles)
  const data = dataFiles(folder, texts).filter((path) => !isWritten(path))
  return [...found, ...named(NODE_SETTINGS), ...copied, ...data]
}

/** Returns the words of some scripts of a package, and of the scripts that those name. */
function scriptWords(scripts: Readonly<Record<string, unknown>>, first: readonly string[]): string[] {
  const words = new Set<string>()
  const names = new Set(first)
  for (const name of names)
    for (const word of ['pre', '', 'post'].flatMap((prefix) => String(scripts[prefix + name] ?? '').match(/[\w@.:/-]+/g) ?? []))
      if (Object.hasOwn(scripts, word)) names.add(word)
      else if (/\w/.test(word) && !isAbsolute(word)) words.add(word.replace(/\/$/, ''))
  return [...words]
}

/** Returns the file that an import of this path loads, if there is one. TypeScript's sources are imported by the name of their output. */
function moduleAt(path: string): string[] {
  const sources = [path.replace(/\.([cm]?)js(x?)$/, '.$1ts$2'), path.replace(/\.js$/, '.tsx'), path]
  const completed = [path, join(path, 'index')].flatMap((stem) => ['.ts', '.tsx', '.js', '.json'].map((end) => stem + end))
  return [...sources, ...completed].filter(isFile).slice(0, 1)
}

/** Returns the entry point of a package that is linked instead of installed, as in a workspace. Lockfiles stand for the others. */
function linkedModule(name: string, from: string): string[] {
  try {
    const path = createRequire(from).resolve(name)
    return isAbsolute(path) && !path.split(sep).includes('node_modules') ? [path] : []
  } catch {
    return []
  }
}

/** If any of these sources reads files, returns those that their strings name: by path, by folder or by extension. */
function dataFiles(folder: string, texts: ReadonlyMap<string, string>): string[] {
  if (![...texts.values()].some((text) => READS_FILES.test(text) || COMPUTED_IMPORT.test(text))) return []
  return [...texts].flatMap(([file, text]) =>
    [...new Set([...text.matchAll(STRING)].map(([, name]) => name!))].flatMap((name) => {
      if (/^\.\w+$/.test(name) && !isFile(join(folder, name))) return filesIn(folder).filter((path) => extname(path) === name)
      // A leading slash follows a folder's name, as in `${__dirname}/rates.json`.
      const paths = [dirname(file), folder].map((base) => join(base, name))
      return paths.flatMap((path) => (isFile(path) ? path : isWithin(path, folder) || isWithin(path, file) ? [] : filesIn(path)))
    }),
  )
}

function goInputs(folder: string): string[] {
  const root = goModuleOf(folder) ?? folder
  const manifest = textOf(join(root, 'go.mod'))
  const replaced = [...manifest.matchAll(/(\S+)(?: v\S+)? => (\.\S*)/g)].map(([, name, path]) => [name!, resolve(root, path!)])
  const modules = [[/^module\s+"?([^\s"]+)/m.exec(manifest)?.[1] ?? '', root], ...replaced] as [name: string, path: string][]
  const found = ['go.mod', 'go.sum', 'go.work']
    .map((name) => join(root, name))
    .filter(isFile)
    .concat(filesIn(join(root, 'vendor')))
  const texts = new Map<string, string>()
  const packages = new Set([folder])
  for (const each of packages)
    for (const file of filesIn(each, (path) => dirname(path) !== each || !/(?<!_test)\.(go|[chs])$/.test(path))) {
      const text = textOf(file)
      texts.set(file, text)
      for (const [, imported] of text.matchAll(STRING))
        for (const [name, path] of modules)
          if (`${imported}/`.startsWith(`${name}/`)) packages.add(resolve(path, `.${imported!.slice(name.length)}`))
      // A pattern counts for all that is below its last folder.
      for (const pattern of [...text.matchAll(/^\s*\/\/go:embed (.*)/gm)].flatMap(([, line]) => line!.trim().split(/\s+/))) {
        const path = join(each, pattern.replace(/^"?(all:)?|"$|[^/]*[*?[].*/g, ''))
        found.push(...(isFile(path) ? [path] : filesIn(path)))
      }
    }
  return [...found, ...texts.keys(), ...dataFiles(folder, texts)]
}

function javaInputs(folder: string): string[] {
  const segments = (path: string) => relative(folder, path).split(sep)
  const isSkipped = (path: string) => isJavaOutput(segments(path)) || segments(path).slice(-2).join('/') === 'src/test'
  const isInput = (path: string) =>
    segments(path).includes('src') || /(\.(java|kts?|gradle|properties|toml|jar)|pom\.xml)$/.test(path)
  return filesIn(folder, isSkipped).filter(isInput)
}

/** Lists the files in a folder and its subfolders. There are none if it cannot be read. */
function filesIn(folder: string, isSkipped = (_path: string) => false): string[] {
  try {
    return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      const path = join(folder, entry.name)
      if (isIgnoredName(entry.name) || isSkipped(path)) return []
      return entry.isDirectory() ? filesIn(path, isSkipped) : isFile(path) ? path : []
    })
  } catch {
    return []
  }
}

function manifestOf(folder: string): { main?: unknown; imports?: unknown; scripts?: Record<string, unknown> } {
  try {
    return readManifest(folder)
  } catch {
    // The build reports this.
    return {}
  }
}

function contractOf(folder: string, chaincode: string): string | undefined {
  try {
    return declaredModule(folder, chaincode)
  } catch {
    // The build reports this.
    return undefined
  }
}

function isFile(path: string): boolean {
  return statOf(path)?.isFile() === true
}

/** The path may be any string of a source, and a file may vanish at any time. */
function statOf(path: string) {
  try {
    return statSync(path, { throwIfNoEntry: false })
  } catch {
    return undefined
  }
}

function textOf(path: string, encoding: BufferEncoding = 'utf8'): string {
  try {
    return readFileSync(path, encoding)
  } catch {
    return ''
  }
}
