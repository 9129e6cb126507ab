import { existsSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { basename, join, resolve } from 'node:path'
import type { ErrorData } from '@heddle/core'
import type { ProjectType } from '@heddle/core/plugin'

/** A folder with a chaincode package written for Fabric. */
export interface ChaincodeProject {
  readonly folder: string
  /** The default chaincode name. */
  readonly name: string
  readonly type: ProjectType
  /** The absolute path of the module to load or, for TypeScript, of its source. */
  readonly entry: string
  /** Undefined for JavaScript. */
  readonly typescript: { readonly sources: string } | undefined
}

/**
 * Detects the kind of project in a folder: JavaScript by `main` in package.json, or TypeScript by a tsconfig.json and
 * the source layouts of Fabric's samples (`src/index.ts`, compiled to the `dist/index.js` that `main` names).
 *
 * @throws CommandError COMMAND_NO_CHAINCODE
 */
export async function readProject(given: string): Promise<ChaincodeProject> {
  const folder = resolve(given)
  const { typeOfProject } = await import('../chaincode/project.ts')
  const type = await typeOfProject(folder)
  if (type !== 'node') return { folder, type, name: nameOf(basename(folder)), entry: folder, typescript: undefined }
  const manifest = await readManifest(folder)
  await checkInstalled(folder, manifest.dependencies)
  const name = nameOf(manifest.name ?? basename(folder))
  const main = typeof manifest.main === 'string' ? manifest.main : 'index.js'
  const source = await typescriptEntry(folder, main)
  if (source !== undefined) return { folder, type, name, entry: source.entry, typescript: { sources: source.sources } }
  for (const candidate of [main, `${main}.js`, join(main, 'index.js')]) {
    const entry = join(folder, candidate)
    if (await isFile(entry)) return { folder, type, name, entry, typescript: undefined }
  }
  throw await noChaincode(`${folder}: package.json names the main module ${main}, which does not exist`, { folder, main })
}

interface Manifest {
  readonly name?: string
  readonly main?: unknown
  readonly dependencies?: Readonly<Record<string, unknown>>
}

/** Reports missing dependencies, as in a fresh clone, before anything starts. */
async function checkInstalled(folder: string, dependencies: Manifest['dependencies'] = {}): Promise<void> {
  const require = createRequire(join(folder, 'package.json'))
  const missing = Object.keys(dependencies).filter(
    (name) => !(require.resolve.paths(name) ?? []).some((path) => existsSync(join(path, name))),
  )
  if (missing.length === 0) return
  const message = `${folder} needs ${missing.join(', ')}, which ${missing.length > 1 ? 'are' : 'is'} not installed: run npm install there`
  throw await noChaincode(message, { folder, missing })
}

async function readManifest(folder: string): Promise<Manifest> {
  const path = join(folder, 'package.json')
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (cause) {
    throw await noChaincode(`${folder} has no package.json`, { folder }, { cause })
  }
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw await noChaincode(`${path} is not JSON: ${(cause as Error).message}`, { folder }, { cause })
  }
}

async function typescriptEntry(folder: string, main: string): Promise<{ entry: string; sources: string } | undefined> {
  if (!(await isFile(join(folder, 'tsconfig.json')))) return undefined
  const stem = basename(main).replace(/\.[cm]?js$/, '')
  for (const sources of ['src', 'lib', '.']) {
    for (const each of new Set([stem, 'index'])) {
      const entry = join(folder, sources, `${each}.ts`)
      if (await isFile(entry)) return { entry, sources: join(folder, sources) }
    }
  }
  return undefined
}

/** Derives a chaincode name (letters, digits, dashes and underscores) from a package name, which may have a scope. */
function nameOf(packageName: string): string {
  const name = packageName
    .replace(/^@[^/]*\//, '')
    .replace(/[^\w-]+/g, '-')
    .replace(/^[-_]+|[-_]+$/g, '')
  return name === '' ? 'chaincode' : name
}

async function isFile(path: string): Promise<boolean> {
  try {
    return (await stat(path)).isFile()
  } catch {
    return false
  }
}

/** Imports the error class lazily, so that other startup work can run before core is loaded. */
async function noChaincode(message: string, data: ErrorData, options?: ErrorOptions): Promise<Error> {
  const { CommandError } = await import('../errors.ts')
  return new CommandError('COMMAND_NO_CHAINCODE', message, data, options)
}
