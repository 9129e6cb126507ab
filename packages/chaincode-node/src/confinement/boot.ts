// The first module of a confined process, which can open no file, so this imports nothing but Node's own modules.
// It makes imports and reads ask the peer. None of this is a protection: code that undoes it is left with no files at all.
//
// Arguments: the URL of a module to import, and optionally a main program with its own arguments.

import fs from 'node:fs'
import Module, { type LoadFnOutput } from 'node:module'
import { dirname, extname, join, relative, resolve } from 'node:path'
import { Readable } from 'node:stream'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { deserialize, serialize } from 'node:v8'
import { compileFunction } from 'node:vm'
import type { FileEntry, FileReply, FileRequest, ModuleFile, Resolution } from './file-requests.ts'

const PEER_FD = 4

function receive(length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  for (let at = 0; at < length; ) {
    const count = fs.readSync(PEER_FD, bytes, at, length - at, null)
    if (count === 0) process.exit(1)
    at += count
  }
  return bytes
}

function ask<T>(...request: FileRequest): T {
  const body = serialize(request)
  const frame = Buffer.concat([Buffer.alloc(4), body])
  frame.writeUInt32LE(body.length)
  for (let at = 0; at < frame.length; ) at += fs.writeSync(PEER_FD, frame, at)
  const reply = deserialize(receive(receive(4).readUInt32LE())) as FileReply
  if (reply.error !== undefined) throw Object.assign(new Error(reply.error.message), { code: reply.error.code })
  return reply.value as T
}

/** By kind, folder of the importer and specifier. */
const resolved = new Map<string, string>()
/** By path, the modules that came with their URLs and are not loaded yet. */
const received = new Map<string, ModuleFile>()

function resolveModule(kind: 'import' | 'require', specifier: string, parent = pathToFileURL('./').href): string {
  const key = `${kind} ${dirname(`${parent}-`)} ${specifier}`
  if (!resolved.has(key)) {
    const { url, file } = ask<Resolution>(kind, specifier, parent)
    resolved.set(key, url)
    if (file !== undefined) received.set(fileURLToPath(url), file)
  }
  return resolved.get(key)!
}

const kindOf = (conditions: Iterable<string>) => ([...conditions].includes('require') ? 'require' : 'import')

function loadModule(path: string, kind: 'import' | 'require'): LoadFnOutput {
  const file = received.get(path) ?? ask<ModuleFile>('module', path)
  received.delete(path)
  const source = withSourceMap(new TextDecoder().decode(file.source), path)
  const extension = extname(path)
  if (extension === '.json') return { format: 'json', source }
  if (extension === '.wasm') return { format: 'wasm', source: file.source }
  const isTypeScript = /^\.[cm]?ts$/.test(extension)
  let type = /^\.m[jt]s$/.test(extension) ? 'module' : /^\.c[jt]s$/.test(extension) ? 'commonjs' : file.type
  if (type !== 'module' && type !== 'commonjs') type = syntaxOf(isTypeScript ? Module.stripTypeScriptTypes(source) : source)
  // With the format `commonjs`, older versions of Node would give the module a `require` that lacks `cache` and `extensions`.
  if (type === 'commonjs' && kind === 'import' && !isTypeScript) return { format: 'commonjs-sync', source }
  return { format: `${type}${isTypeScript ? '-typescript' : ''}`, source }
}

/** Node's rule for a file whose package has no `type`: it is CommonJS unless only an ES module can have its syntax. */
function syntaxOf(source: string): 'module' | 'commonjs' {
  if (!/\b(import|export|await)\b/.test(source)) return 'commonjs'
  try {
    compileFunction(source, ['exports', 'require', 'module', '__filename', '__dirname'])
    return 'commonjs'
  } catch {
    return 'module'
  }
}

/** Node cannot open a source map here, but it reads one that is part of the source. */
function withSourceMap(source: string, path: string): string {
  if (!Module.getSourceMapsSupport().enabled || path.includes('node_modules')) return source
  return source.replace(/(?<=^\/\/# sourceMappingURL=)[^:\s]+(?=\s*$)/m, (map) => {
    try {
      return `data:application/json;base64,${fs.readFileSync(resolve(dirname(path), map), 'base64')}`
    } catch {
      return map
    }
  })
}

const canOpen = (path: string): boolean => process.permission.has('fs.read', path)

/** Lets Node try a search from within an installed package, which is quicker. What lies outside it, Node cannot find. */
function searchHere<T>(parent: string | null | undefined, search: () => T): T | undefined {
  try {
    return parent && canOpen(parent.startsWith('file:') ? fileURLToPath(parent) : parent) ? search() : undefined
  } catch {
    return undefined
  }
}

function redirectModules(): void {
  Module.registerHooks({
    resolve(specifier, context, next) {
      const kind = kindOf(context.conditions)
      if (kind === 'require' || Module.isBuiltin(specifier) || specifier.startsWith('data:')) return next(specifier, context)
      const found = searchHere(context.parentURL, () => next(specifier, context))
      return found ?? { url: resolveModule(kind, specifier, context.parentURL), shortCircuit: true }
    },
    load(url, context, next) {
      if (!url.startsWith('file:') || canOpen(fileURLToPath(url))) return next(url, context)
      return { ...loadModule(fileURLToPath(url), kindOf(context.conditions)), shortCircuit: true }
    },
  })
  // `require` ends up here, and so does `require.resolve`, which calls no hooks in older versions of Node.
  const original = Reflect.get(Module, '_resolveFilename')
  Reflect.set(
    Module,
    '_resolveFilename',
    (specifier: string, parent?: Module, isMain?: boolean, options?: { paths?: string[] }) => {
      if (Module.isBuiltin(specifier)) return specifier
      const found = searchHere<string>(parent?.filename, () => original.call(Module, specifier, parent, isMain, options))
      if (found !== undefined) return found
      const from = options?.paths?.[0] === undefined ? parent?.filename : resolve(options.paths[0], 'index.js')
      return fileURLToPath(resolveModule('require', specifier, from ? pathToFileURL(from).href : undefined))
    },
  )
}

type Options =
  | BufferEncoding
  | { encoding?: BufferEncoding | null; withFileTypes?: boolean; recursive?: boolean; throwIfNoEntry?: boolean }
  | undefined

function readFile(path: string, options?: Options): Buffer | string {
  const { buffer, byteOffset, length } = ask<Uint8Array>('read', path)
  const content = Buffer.from(buffer, byteOffset, length)
  const encoding = typeof options === 'string' ? options : options?.encoding
  return encoding ? content.toString(encoding) : content
}

/** Stands in for both `Stats` and `Dirent`. The peer has resolved all links. */
function described({ isFolder, ...rest }: FileEntry): object {
  return { ...rest, isFile: () => !isFolder, isDirectory: () => isFolder, isSymbolicLink: () => false }
}

function stat(path: string, options?: Options): object | undefined {
  if (typeof options === 'object' && options?.throwIfNoEntry === false && !exists(path)) return undefined
  return described(ask('stat', path))
}

function exists(path: string): boolean {
  try {
    return ask('stat', path) !== undefined
  } catch {
    return false
  }
}

function list(parentPath: string, isRecursive: boolean): (FileEntry & { parentPath: string })[] {
  const entries = ask<FileEntry[]>('list', parentPath).map((entry) => ({ ...entry, parentPath }))
  const folders = isRecursive ? entries.filter(({ isFolder }) => isFolder) : []
  return [...entries, ...folders.flatMap(({ name }) => list(join(parentPath, name), true))]
}

const READERS: Readonly<Record<string, (path: string, options?: Options) => unknown>> = {
  readFile,
  stat,
  lstat: stat,
  access: (path) => void ask('stat', path),
  realpath: (path) => ask('realpath', path),
  readdir(path, options) {
    const { recursive = false, withFileTypes = false } = typeof options === 'object' ? { ...options } : {}
    return list(path, recursive).map((entry) =>
      withFileTypes ? described(entry) : relative(path, join(entry.parentPath, entry.name)),
    )
  },
}

/** Replaces a function of `fs` for the paths that the process may not open. */
function redirect(owner: object, name: string, replacement: (path: string, ...rest: never[]) => unknown): void {
  const original = Reflect.get(owner, name) as (...args: unknown[]) => unknown
  const redirected = (target: unknown, ...rest: never[]): unknown => {
    const path = target instanceof URL ? fileURLToPath(target) : target
    if (typeof path !== 'string' || canOpen(resolve(path))) return original(target, ...rest)
    return replacement(resolve(path), ...rest)
  }
  Reflect.set(owner, name, Object.assign(redirected, 'native' in original ? { native: redirected } : {}))
}

function redirectFiles(): void {
  for (const [name, read] of Object.entries(READERS)) {
    const later = async (path: string, options?: Options) => read(path, options)
    redirect(fs, `${name}Sync`, read)
    redirect(fs.promises, name, later)
    redirect(fs, name, (path, ...rest: unknown[]) => {
      const callback = rest.pop() as (error: unknown, value?: unknown) => void
      later(path, rest[0] as Options).then(
        (value) => process.nextTick(callback, null, value),
        (error) => process.nextTick(callback, error),
      )
    })
  }
  redirect(fs, 'existsSync', exists)
  redirect(fs, 'createReadStream', (path, options?: Options) =>
    Readable.from(
      (function* () {
        yield readFile(path, options)
      })(),
    ),
  )
}

delete process.env.HEDDLE_BOOT
redirectModules()
redirectFiles()
// The permission model does not cover signals, and SIGUSR1 would open the peer's inspector.
for (const name of ['kill', '_kill', '_debugProcess']) Reflect.deleteProperty(process, name)
Module.syncBuiltinESMExports()

const [, first] = process.argv.splice(1, 2)
await import(first!)
const main = process.argv[1]
if (main !== undefined) Reflect.get(Module, '_load')(main, null, true)
