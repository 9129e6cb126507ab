// Every module keeps its path in `dist`. If its code has moved to a bundle, the file there re-exports it, so a class exists once however
// it is imported. Bundles import those of other packages directly, which is safe because these packages must have one version.
import { copyFileSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, posix, sep } from 'node:path'
import { decode, encode } from '@jridgewell/sourcemap-codec'
import { parseSync } from 'oxc-parser'
import { type OutputChunk, type Plugin, rolldown } from 'rolldown'
import { BUNDLED, bundlesOf } from './groups.ts'

const packages = join(import.meta.dirname, '../../packages')

// Modules are named `PACKAGE/MODULE`, such as `api/model/block`.
const compiledFile = (module: string): string => join(packages, `../.cache/modules/${module.replace('/', '/src/')}.js`)
const distFile = (module: string): string => `${module.replace('/', '/dist/')}.js`
/** Bundles are at the top of `dist`. */
const pathFromBundle = (module: string): string => `./${module.slice(module.indexOf('/') + 1)}.js`

/** Returns the module that an import names, if it is in a package of `BUNDLED`. */
function moduleNamed(specifier: string, importer: string): string | undefined {
  if (specifier.startsWith('.')) return posix.join(importer, '..', specifier).replace(/\.js$/, '')
  const name = BUNDLED.find((each) => `${specifier}/`.startsWith(`@heddle/${each}/`))
  return name && `${name}/${/.*\/dist\/(.*)\.js$/.exec(import.meta.resolve(specifier))![1]}`
}

interface Compiled {
  readonly module: string
  readonly imports: readonly string[]
  /** The code as it must be in a bundle. */
  readonly code: string
}

function readCompiled(module: string): Compiled {
  let code = readFileSync(compiledFile(module), 'utf8')
  const { staticImports, staticExports, importMetas } = parseSync('module.js', code).module
  // A module finds other files, such as a worker's, from its own URL. It has none if an application is bundled as CommonJS.
  for (const { start, end } of importMetas.toReversed()) {
    if (code.startsWith('.resolve', end)) continue
    if (!code.startsWith('.url', end)) throw new Error(`${module} is bundled, so it can locate itself only with import.meta.url`)
    const url = `(import.meta.url && new URL('${pathFromBundle(module)}', import.meta.url).href)`
    code = code.slice(0, start) + url + code.slice(end + '.url'.length)
  }
  const imports = [...staticImports, ...staticExports.flatMap(({ entries }) => entries)].flatMap(
    ({ moduleRequest }) => (moduleRequest && moduleNamed(moduleRequest.value, module)) ?? [],
  )
  return { module, imports, code }
}

/** Gives rolldown these files, and leaves every other import, and each dynamic one, to Node. */
function only(files: ReadonlyMap<string, Compiled>): Plugin {
  return {
    name: 'compiled-modules',
    resolveId(specifier, importer, { kind }) {
      if (importer === undefined) return specifier
      const module = moduleNamed(specifier, files.get(importer)!.module)
      if (module !== undefined && kind !== 'dynamic-import' && files.has(compiledFile(module))) return compiledFile(module)
      // Rolldown would adjust a relative path, so `writeChunk` does that.
      return { id: specifier.startsWith('.') ? `heddle:${module}` : specifier, external: true }
    },
    load: (file) => (files.has(file) ? { code: files.get(file)!.code, map: readFileSync(`${file}.map`, 'utf8') } : null),
  }
}

/** Keeps one position for each run of code from one line. A running node reads these maps, and full ones would take it 40 MB. */
function withLinesOnly(mappings: string): string {
  return encode(
    decode(mappings).map((line) => line.filter((each, at) => each[1] !== line[at - 1]?.[1] || each[2] !== line[at - 1]?.[2])),
  )
}

function writeChunk({ fileName, code, map, isEntry }: OutputChunk): void {
  const relative = (module: string) => posix.relative(posix.dirname(fileName), distFile(module)).replace(/^(?!\.)/, './')
  const linked = code
    .replace(/"(?:\.\.\/)+([\w-]+)\/dist\/(heddle-bundle-[\w-]+)\.js"/g, '"@heddle/$1/internal/$2"')
    .replace(/"heddle:([\w./-]+)"/g, (_, module: string) => `"${relative(module)}"`)
  const path = join(packages, fileName)
  if (isEntry || map === null) writeFileSync(path, linked)
  else {
    writeFileSync(path, `${linked}\n//# sourceMappingURL=${posix.basename(path)}.map\n`)
    writeFileSync(`${path}.map`, JSON.stringify({ ...map, names: [], mappings: withLinesOnly(map.mappings) }))
  }
}

function copyModule(module: string): void {
  const path = join(packages, distFile(module))
  copyFileSync(compiledFile(module), path)
  const sources = [posix.relative(posix.dirname(distFile(module)), `${module.replace('/', '/src/')}.ts`)]
  writeFileSync(`${path}.map`, JSON.stringify({ ...JSON.parse(readFileSync(`${compiledFile(module)}.map`, 'utf8')), sources }))
}

/** Replaces the JavaScript in the `dist` folders of the packages in `BUNDLED`. */
export async function writeBundles(): Promise<void> {
  const compiled = new Map<string, Compiled>()
  const bundles = bundlesOf((module) => (compiled.get(module) ?? compiled.set(module, readCompiled(module)).get(module)!).imports)
  const files = new Map([...bundles.keys()].map((module) => [compiledFile(module), compiled.get(module)!]))
  const build = await rolldown({
    input: Object.fromEntries([...files].map(([file, { module }]) => [distFile(module), file])),
    platform: 'neutral',
    preserveEntrySignatures: 'allow-extension',
    plugins: [only(files)],
    experimental: { attachDebugInfo: 'simple' },
  })
  const bundleOf = (file: string) => bundles.get(files.get(file)?.module ?? '') ?? null
  const { output } = await build.generate({
    dir: packages,
    entryFileNames: '[name]',
    // The one chunk without a package holds rolldown's helper for `keepNames`.
    chunkFileNames: ({ name }) => distFile(name.includes('/') ? name : 'api/heddle-bundle-names'),
    codeSplitting: { includeDependenciesRecursively: false, groups: [{ debugName: 'programs', name: bundleOf }] },
    keepNames: true,
    minifyInternalExports: false,
    comments: { jsdoc: false },
    sourcemap: 'hidden',
    sourcemapExcludeSources: true,
  })
  for (const name of BUNDLED) {
    const dist = join(packages, name, 'dist')
    for (const file of globSync('**/*.js{,.map}', { cwd: dist })) rmSync(join(dist, file))
    for (const file of globSync('**/*.d.ts', { cwd: dist })) {
      const module = `${name}/${file.replaceAll(sep, '/').replace(/\.d\.ts$/, '')}`
      if (!bundles.has(module)) copyModule(module)
    }
  }
  for (const chunk of output) if (chunk.type === 'chunk') writeChunk(chunk)
}
