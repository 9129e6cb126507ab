// Who may import whom. ARCHITECTURE.md has the picture, and the reasons.
import { isBuiltin } from 'node:module'
import { describe, expect, it } from 'vitest'
import { BASE, heddlePackageOf, KITS, packageSources, packages, resolveImport, shipped, shippedBelow } from './package-tree.ts'
import { offenses, type SourceFile, sourcesBelow } from './source-tree.ts'

const examples = sourcesBelow('examples')
const ALL = packages.map(({ name }) => name)

/** What a plugin for a port may import. Every package that is not in the next table counts as one. */
const FOR_PLUGINS = ['api', ...KITS]

const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  api: [],
  ...Object.fromEntries(['client', ...KITS].map((name) => [name, ['api']])),
  core: ['api', 'client'],
  sdk: [...BASE, 'consensus-solo'],
  // Its contracts also run on Fabric.
  contract: [],
  // A conformance suite does not depend on a plugin that it tests.
  testkit: BASE,
  compare: [...BASE, 'testkit'],
  ...Object.fromEntries(['cli', 'fabric', 'rest', 'explorer'].map((name) => [name, ALL])),
}

type Import = SourceFile['imports'][number]

const importsWhere = (files: readonly SourceFile[], isWrong: (each: Import, file: SourceFile) => boolean): string[] =>
  offenses(files, (file) => file.imports.filter((each) => isWrong(each, file)).map(({ specifier }) => `imports ${specifier}`))

function cyclesOf(graph: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = []
  const done = new Set<string>()
  const visit = (node: string, trail: readonly string[]): void => {
    if (trail.includes(node)) {
      cycles.push([...trail.slice(trail.indexOf(node)), node].join(' → '))
      return
    }
    if (done.has(node)) return
    for (const next of graph.get(node) ?? []) visit(next, [...trail, node])
    done.add(node)
  }
  for (const node of graph.keys()) visit(node, [])
  return cycles
}

describe.each(packages)('the package $name', ({ name, product, dependencies }) => {
  it('imports and depends on only the packages that the architecture allows, outside its tests', () => {
    const allowed = [name, ...(MAY_IMPORT[name] ?? FOR_PLUGINS)]
    const isForbidden = (specifier: string): boolean => !allowed.includes(heddlePackageOf(specifier) ?? name)
    expect(importsWhere(product, ({ specifier }) => isForbidden(specifier))).toEqual([])
    expect(Object.keys(dependencies).filter(isForbidden)).toEqual([])
  })

  // Knip accepts a development dependency for the first, and an import in a test for the second.
  it('declares what it imports as needed at run time, and nothing more', () => {
    // The libraries of a web page are in its bundle.
    const files = product.filter(({ path }) => path.split('/')[2] !== 'ui')
    const packageOf = (specifier: string): string => /^(?:@[^/]+\/)?[^/]+/.exec(specifier)![0]
    const imported = files
      .flatMap(({ imports }) => imports)
      .flatMap(({ specifier, target }) => (target !== undefined || isBuiltin(specifier) ? [] : packageOf(specifier)))
    // The CLI imports only the types of these tools, and loads them from the user's project.
    const undeclared = name === 'cli' ? ['@heddle/compare', '@heddle/testkit'] : []
    expect([...new Set(imported)].filter((each) => !(each in dependencies))).toEqual(undeclared)

    // Some are resolved by name instead of being imported. The SDK installs the ordering plugin that core's defaults name.
    const naming = name === 'sdk' ? [...files, ...shippedBelow('core/config/defaults.ts')] : files
    const isNamed = (dependency: string): boolean => naming.some(({ code }) => new RegExp(`'${dependency}['/]`).test(code))
    expect(Object.keys(dependencies).filter((dependency) => !isNamed(dependency))).toEqual([])
  })
})

describe('between packages', () => {
  it('there are no cycles', () => {
    const needs = packages.map(({ name, dependencies }) => [`@heddle/${name}`, Object.keys(dependencies)] as const)
    expect(cyclesOf(new Map(needs))).toEqual([])
  })

  it('the plugins that others copy, in examples and templates, import neither core nor the SDK', () => {
    const templates = packageSources.filter(({ path }) => /^packages\/cli\/templates\/[^/]+$/.test(path))
    const plugins = examples.filter(({ path }) =>
      /^examples\/(audit-trail|byzantine-ordering|own-ordering|replicated-ordering)\/src\/|^examples\/post-quantum\/src\/ml-dsa/.test(
        path,
      ),
    )
    expect(Math.min(templates.length, plugins.length)).toBeGreaterThan(0)
    expect(importsWhere([...templates, ...plugins], ({ specifier }) => /^@heddle\/(core|sdk)\b/.test(specifier))).toEqual([])
  })

  // A test or a benchmark that needs an internal module imports its source by a relative path, which no published code can copy.
  it('only the eight base packages import /internal/: no other package does, nor its tests, an example, a benchmark or a script', () => {
    const others = [
      ...packageSources.filter(({ path }) => !BASE.includes(path.split('/')[1]!)),
      ...examples,
      ...['test', 'bench', 'scripts'].flatMap(sourcesBelow),
    ]
    expect(importsWhere(others, ({ specifier }) => /^@heddle\/[^/]+\/internal\//.test(specifier))).toEqual([])
    // This also finds `require` and a computed `import()`.
    const plugins = packages.filter(({ name }) => !BASE.includes(name)).flatMap(({ product }) => product)
    expect(offenses(plugins, ({ code }) => code.match(/@heddle\/[^/\s]+\/internal\//g) ?? [])).toEqual([])
  })

  it('the eight have one version, and depend on exactly that version of each other', () => {
    const eight = packages.filter(({ name }) => BASE.includes(name))
    expect(eight).toHaveLength(8)
    const { version } = eight[0]!.manifest
    const wrong = eight.flatMap(({ name, manifest, dependencies }) => [
      ...(manifest.version === version ? [] : [`${name} has version ${manifest.version}`]),
      ...BASE.map((other) => `@heddle/${other}`)
        .filter((other) => other in dependencies && manifest.dependencies?.[other] !== version)
        .map((other) => `${name} must have "${other}": "${version}" under dependencies`),
    ])
    expect(wrong).toEqual([])
  })

  it('the eight, which every network installs, need only these libraries', () => {
    const libraries = packages
      .filter(({ name }) => BASE.includes(name))
      .map(({ name, dependencies }) => [name, Object.keys(dependencies).filter((each) => heddlePackageOf(each) === undefined)])
    expect(Object.fromEntries(libraries)).toEqual({
      api: ['@exodus/bytes', '@noble/hashes'],
      'chaincode-node': ['long', 'yaml', 'fabric-contract-api', 'fabric-shim'],
      client: ['@grpc/grpc-js', '@opentelemetry/api', 'yaml'],
      'consensus-kit': [],
      core: ['reflect-metadata', 'tsyringe'],
      'identity-x509': [
        '@noble/curves',
        '@noble/hashes',
        '@peculiar/asn1-csr',
        '@peculiar/asn1-ecc',
        '@peculiar/asn1-pkcs8',
        '@peculiar/asn1-schema',
        '@peculiar/asn1-x509',
      ],
      sdk: ['@opentelemetry/api', 'ajv', 'diff', 'import-meta-resolve', 'pino', 'prom-client', 'tar-stream', 'yaml'],
      storage: ['classic-level', 'lru-cache', 're2js'],
    })
  })

  it('packages reach each other by published names, never by relative paths', () => {
    const folderOf = (path: string): string => path.split('/', 2).join('/')
    const files = [...packages.flatMap(({ product }) => product), ...examples]
    expect(importsWhere(files, ({ target }, { path }) => folderOf(target ?? path) !== folderOf(path))).toEqual([])
  })

  it('no package imports from test/ or bench/', () => {
    expect(importsWhere([...packageSources, ...examples], ({ target }) => /^(test|bench)\//.test(target ?? ''))).toEqual([])
  })

  it('a package has no folder of test programs: system tests are in test/system, and benchmarks in bench', () => {
    const allowed = /^packages\/[^/]+\/(src|test|sim|bin|templates|ui)\//
    expect(packageSources.map(({ path }) => path).filter((path) => path.split('/').length > 3 && !allowed.test(path))).toEqual([])
  })
})

/**
 * The folders of the largest packages, innermost first. A file imports only from its own layer and from those before it, types included.
 * The folders in one string form one layer. A file belongs to the longest path that contains it.
 */
const LAYERS: Readonly<Record<string, readonly string[]>> = {
  api: [
    'model',
    'ports',
    'concurrency',
    'ports/state-support.ts',
    'environment',
    'files',
    'channel',
    'config',
    'endorsement',
    'ordering',
    'transport',
    'deliver',
    'entries',
    'index.ts',
  ],
  client: ['gateway', 'protocol', 'grpc', 'relay', 'connect', 'file-checkpointer.ts web-crypto.ts', 'entries', 'index.ts'],
  core: [
    'injection.ts concurrency',
    'channel',
    'config',
    'extension-points endorse order deliver validate commit lifecycle private-data',
    'gateway/broadcast',
    'node',
    'node/peer gateway commit/pipeline deliver/peer lifecycle/running private-data/distribution',
    'compose',
    'index.ts',
  ],
  sdk: [
    'package-versions.ts',
    'channel-config',
    'config',
    'observability',
    'compose/plugins/loader compose/plugins/builtin-plugins.ts compose/plugins/open-identity.ts',
    'ledger-tools/offline',
    'pki',
    'clients',
    'inspect',
    'admin',
    'directory',
    'rpc',
    'compose nodes',
    'network',
    'governance ledger-tools',
    'entries',
    'index.ts',
  ],
}

/** The SDK's features. Each may use those before it. */
const FEATURES = ['key-holds', 'snapshots', 'recovery', 'migration', 'upkeep', 'status', 'fabric-channels', 'tracing']

const featureOf = (path: string | undefined): string | undefined => /^packages\/sdk\/src\/features\/([^/]+)/.exec(path ?? '')?.[1]

describe('inside a package', () => {
  it.each(Object.entries(LAYERS))('every file of %s belongs to a layer, and imports from no outer one', (name, layers) => {
    const layerOf = new Map(
      layers
        .flatMap((layer, index) => layer.split(' ').map((place) => ({ place, index })))
        .sort((a, b) => a.place.length - b.place.length)
        .flatMap(({ place, index }) => shippedBelow(`${name}/${place}`).map(({ path }) => [path, index] as const)),
    )
    // A feature spans the layers, from its formats to its provider list. The next test gives its rule.
    const files = shippedBelow(name).filter((file) => featureOf(file.path) === undefined)
    expect(files.map(({ path }) => path).filter((path) => !layerOf.has(path))).toEqual([])
    expect(importsWhere(files, ({ target }, { path }) => (layerOf.get(target ?? path) ?? 0) > layerOf.get(path)!)).toEqual([])
  })

  it('each feature has a provider list, and uses other features in one direction', () => {
    const files = shippedBelow('sdk/features')
    expect(files.filter(({ path }) => path.endsWith('/providers.ts')).map(({ path }) => featureOf(path))).toEqual(
      FEATURES.toSorted(),
    )
    expect(files.map(({ path }) => path).filter((path) => !FEATURES.includes(featureOf(path)!))).toEqual([])
    const rankOf = (path: string | undefined): number => FEATURES.indexOf(featureOf(path)!)
    expect(importsWhere(files, ({ target }, { path }) => rankOf(target) > rankOf(path))).toEqual([])
  })

  it("the client's gateway loads none of Node's modules, except through the API's hash function", () => {
    const loaded = new Set(shippedBelow('client/gateway'))
    const specifiersOf = ({ code }: SourceFile) =>
      [...code.matchAll(/^(?:import|export) (?!type )[^'=]*from '([^']+)'/gm)].map(([, each]) => each!)
    for (const file of loaded) for (const specifier of specifiersOf(file)) loaded.add(resolveImport(file, specifier) ?? file)
    const onNode = [...loaded].filter((file) =>
      specifiersOf(file).some((each) => each !== '@opentelemetry/api' && resolveImport(file, each) === undefined),
    )
    expect(onNode.map(({ path }) => path)).toEqual(['packages/api/src/model/sha256.ts'])
  })

  it('validation never imports commit', () => {
    const commit = shippedBelow('core/commit').map(({ path }) => path)
    expect(importsWhere(shippedBelow('core/validate'), ({ target }) => commit.includes(target ?? ''))).toEqual([])
  })

  it("only core's injection.ts imports tsyringe and reflect-metadata", () => {
    const importers = shipped.filter(({ imports }) =>
      imports.some(({ specifier }) => /^(tsyringe|reflect-metadata)/.test(specifier)),
    )
    expect(importers.map(({ path }) => path)).toEqual(['packages/core/src/injection.ts'])
  })

  it('there are no import cycles, even of types', () => {
    expect(cyclesOf(new Map(shipped.map(({ path, imports }) => [path, imports.flatMap(({ target }) => target ?? [])])))).toEqual(
      [],
    )
  })
})
