import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type NodePaths, ReadPolicy } from '@heddle/chaincode-node'
import { type BuildFailure, build, type Metafile, transform } from 'esbuild'
import { explain, importGraph, loaderOf, replacementOf } from './import-graph.ts'
import type { ContractSupport, Program, ProgramModule } from './program.ts'
import { Project } from './project.ts'

const DISPATCHER = 'fabric-shim/lib/contract-spi/chaincodefromcontract.js'
const MAX_REPORTED_ERRORS = 3

/**
 * Collects the modules of the chaincode with the given main file. It runs no code of the project: no scripts, no
 * configuration files and no plugins.
 *
 * @throws Error with the cause and the remedy
 */
export async function buildProgram(main: string, node: NodePaths): Promise<Program> {
  if (!existsSync(main)) throw new Error(`${main} does not exist; check the path, or build the project`)
  const project = new Project(main, await ReadPolicy.of(node))
  try {
    const graph = await importGraph(project, project.main)
    const hasContracts = Object.keys(graph).some((id) => id.includes('node_modules/fabric-contract-api/'))
    const dispatcher = hasContracts ? findDispatcher(project) : undefined
    if (dispatcher !== undefined) Object.assign(graph, await importGraph(project, dispatcher))
    const own = Object.entries(graph).filter(([id]) => replacementOf(id) === undefined)
    const modules = new Map(await Promise.all(own.map(async ([id, input]) => [id, await moduleOf(project, id, input)] as const)))
    const contracts = dispatcher === undefined ? undefined : contractSupport(project, dispatcher)
    return { main: project.idOf(project.main), modules, contracts }
  } catch (error) {
    const problems = (error as Partial<BuildFailure>).errors?.slice(0, MAX_REPORTED_ERRORS)
    if (String(error).includes('The service was stopped'))
      throw new Error('its source crashed the parser; it may be nested too deeply')
    if (problems === undefined) throw error
    const lines = problems.map((problem) => explain(project, problem))
    throw new Error(lines.join('\n'))
  }
}

/** Bundles the folder `guest` into a script for `Engine.boot`. Minifying removes the paths of this installation, which would change the fuel. */
export async function buildPrelude(): Promise<string> {
  const guest = (name: string) =>
    fileURLToPath(new URL(`../guest/${name}.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`, import.meta.url))
  const { outputFiles } = await build({
    entryPoints: [guest('main')],
    alias: { 'node:crypto': guest('crypto') },
    bundle: true,
    write: false,
    minify: true,
    format: 'cjs',
    target: 'es2024',
    legalComments: 'none',
    tsconfigRaw: '{}',
    logLevel: 'silent',
  })
  return `(function (hostFunction) { 'use strict'; const module = {}; ${outputFiles[0]!.text}; return module.exports.entry })`
}

function findDispatcher(project: Project): string | undefined {
  try {
    return createRequire(project.main).resolve(DISPATCHER)
  } catch {
    return undefined
  }
}

function contractSupport(project: Project, dispatcher: string): ContractSupport {
  const read = (path: string) => project.read(join(project.root, path))
  const { name, version } = JSON.parse(read('package.json') ?? '{}') as Record<string, unknown>
  const text = (value: unknown) => (typeof value === 'string' ? value : undefined)
  const metadata = read('META-INF/metadata.json') ?? read('contract-metadata/metadata.json') ?? '{}'
  return { dispatcher: project.idOf(dispatcher), metadata, title: text(name), version: text(version) }
}

/** CommonJS stays as it is, because contracts take their names, and those of their parameters, from the source text. */
async function moduleOf(project: Project, id: string, input: Metafile['inputs'][string]): Promise<ProgramModule> {
  const path = resolve(project.root, id.replace(/ with \{.*\}$/, ''))
  const source = project.read(path)
  const loader = loaderOf(path)
  if (source === undefined || loader === undefined)
    throw new Error(`the sandbox cannot import ${id.slice(0, 100)}; import a file`)
  const found = input.imports.filter(({ external }) => external !== true)
  const imports = new Map(found.map(({ path, original = path }) => [original, replacementOf(path) ?? path]))
  if (loader === 'json') return { code: `module.exports = JSON.parse(${JSON.stringify(source)})`, imports, sourceMaps: [] }
  const sourceMaps = id.includes('node_modules/') ? [] : sourceMapsOf(project, path, source)
  const isCommonJs = input.format !== 'esm' && !input.imports.some(({ kind }) => kind === 'dynamic-import')
  if (loader === 'js' && isCommonJs) return { code: source.replace(/^#!/, '//'), imports, sourceMaps }
  // esbuild would follow a source map comment to any file. In a string or pattern, the escape means the same letter.
  const { code, map } = await transform(source.replace(/^#!/, '//').replaceAll(/(?<=[#@] sourceMappingUR)L/g, '\\x4c'), {
    loader,
    format: 'cjs',
    target: 'es2024',
    supported: { 'dynamic-import': false },
    // ES modules are strict.
    banner: input.format === 'esm' ? "'use strict';" : '',
    sourcemap: 'external',
    sourcesContent: false,
    logLevel: 'silent',
  })
  return { code, imports, sourceMaps: [map, ...sourceMaps] }
}

/** Returns the source map that a compiler left for a file, if it is inline or in the project. */
function sourceMapsOf(project: Project, path: string, source: string): string[] {
  const url = [...source.matchAll(/^\/\/# sourceMappingURL=(\S+)/gm)].at(-1)?.[1]
  if (url === undefined) return []
  const map = url.startsWith('data:')
    ? Buffer.from(url.slice(url.indexOf(',') + 1), 'base64').toString()
    : project.read(resolve(dirname(path), url))
  return map === undefined ? [] : [map]
}
