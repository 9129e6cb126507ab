import { isBuiltin } from 'node:module'
import { extname, isAbsolute, resolve } from 'node:path'
import {
  build,
  type Loader,
  type Message,
  type Metafile,
  type OnLoadArgs,
  type OnLoadResult,
  type OnResolveArgs,
  type OnResolveResult,
} from 'esbuild'
import type { ProvidedModule } from './program.ts'
import type { Project } from './project.ts'

const NODE_MODULES = ['buffer', 'console', 'crypto', 'process', 'util'] as const
const CORE_EXPORTS = ['ChaincodeError', 'ChaincodeStub', 'defineChaincode', 'KeyEndorsementPolicy']
const REPLACED_FILES: readonly (readonly [RegExp, ProvidedModule])[] = [
  [/node_modules\/fabric-(shim|contract-api)\/lib\/logger\.js$/, 'sandbox:fabric-logger'],
  [/node_modules\/fabric-shim\/lib\/chaincode\.js$/, 'sandbox:fabric-shim'],
  [/node_modules\/fabric-shim\/lib\/utils\/statebased\.js$/, 'sandbox:fabric-policy'],
  // A package can switch off a module in the `browser` field of its package.json.
  [/^\(disabled\):/, 'sandbox:empty'],
]
const OUTSIDE = 'it imports a file outside its project; move the file into the project, or install it as a package'

/** Returns the module that the sandbox provides for an ID, if any. */
export function replacementOf(id: string): string | undefined {
  return id.startsWith('sandbox:') ? id : REPLACED_FILES.find(([pattern]) => pattern.test(id))?.[1]
}

export function loaderOf(path: string): Loader | undefined {
  const extension = extname(path).replace(/^\.[cm](?=[jt]s$)|^\./, '')
  return (['js', 'ts', 'json'] as const).find((loader) => loader === extension)
}

function onResolve(project: Project, { path, importer, resolveDir }: OnResolveArgs): OnResolveResult | undefined {
  if (importer === '') return undefined
  const provided = path === '@heddle/sdk' ? 'core' : NODE_MODULES.find((name) => name === path.replace(/^node:/, ''))
  if (provided !== undefined) return { namespace: 'sandbox', path: provided }
  const isPath = path.startsWith('.') || isAbsolute(path)
  const isOutside = isPath ? !project.mayImport(importer, resolve(resolveDir, path)) : path.split(/[\\/]/).includes('..')
  return isOutside ? { errors: [{ text: OUTSIDE }] } : undefined
}

/** Every file passes through here, so esbuild itself reads only the package.json files that guide resolution. */
function onLoad(project: Project, { namespace, path }: OnLoadArgs): OnLoadResult {
  // Naming the exports lets esbuild refuse an import of any other.
  if (namespace === 'sandbox') return { contents: path === 'core' ? `export let ${CORE_EXPORTS.join()}` : 'module.exports = {}' }
  const contents = project.read(path)
  const loader = loaderOf(path)
  const id = project.idOf(path)
  const refuse = (text: string): OnLoadResult => ({ errors: [{ text }] })
  if (contents === undefined) return refuse(OUTSIDE)
  if (loader === undefined) return refuse(`${id} is not JavaScript, TypeScript or JSON; the sandbox runs nothing else`)
  if (replacementOf(id) !== undefined) return { contents: 'module.exports = {}' }
  if (loader === 'ts' && /^[ \t]*@\w+\(/m.test(contents))
    return refuse(`${id} has decorators, whose type metadata only tsc emits; compile the project and name the JavaScript file`)
  return { contents, loader }
}

/** Returns an error of esbuild with its position and the remedy. */
export function explain(project: Project, { text, location }: Message): string {
  if (location === null) return withRemedy(text)
  // esbuild follows a link from a package.json to any file, and would quote that file in a syntax error.
  if (project.read(resolve(project.root, location.file)) === undefined) return OUTSIDE
  return `${location.file}:${location.line}:${location.column + 1}: ${withRemedy(text)}`
}

function withRemedy(text: string): string {
  const [, missing] = /^Could not resolve "(.*)"$/.exec(text) ?? []
  const [, lacking] = /^No matching export in "sandbox:core" for import "(.*)"$/.exec(text) ?? []
  if (lacking !== undefined) return `the sandbox has no ${lacking} in @heddle/sdk, only ${CORE_EXPORTS.join(', ')}`
  if (text.startsWith('Top-level await')) return 'the sandbox does not support top-level await; move it into a function'
  if (missing === undefined) return text
  if (isBuiltin(missing))
    return `the sandbox has no module '${missing}'; of Node.js it provides only ${NODE_MODULES.join(', ')}. Remove the import, or run trusted code with another chaincodeRuntime`
  const remedy = missing.startsWith('.')
    ? 'check the path, or build the project'
    : 'add it to the dependencies and run npm install'
  return `the module '${missing}' is not found; ${remedy}`
}

/**
 * Finds all modules that a file can reach, by ID. It parses them and runs nothing. A missing module is an error unless
 * the import is in a `try` block.
 *
 * @throws BuildFailure
 */
export async function importGraph(project: Project, entry: string): Promise<Metafile['inputs']> {
  const { metafile } = await build({
    entryPoints: [entry],
    absWorkingDir: project.root,
    bundle: true,
    write: false,
    metafile: true,
    format: 'cjs',
    // Where a package has a variant for browsers, that one needs less of Node.js.
    platform: 'browser',
    mainFields: ['browser', 'main'],
    conditions: [],
    tsconfigRaw: '{}',
    logLevel: 'silent',
    plugins: [
      {
        name: 'sandbox',
        setup(plugin) {
          plugin.onResolve({ filter: /^/ }, (args) => onResolve(project, args))
          plugin.onLoad({ filter: /^/ }, (args) => onLoad(project, args))
        },
      },
    ],
  })
  return metafile.inputs
}
