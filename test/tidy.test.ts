import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { filesBelow, root, type SourceFile, sourcesBelow, withoutComments } from './source-tree.ts'

const packages = sourcesBelow('packages')
const examples = sourcesBelow('examples')
const everything = [...packages, ...examples, ...sourcesBelow('test'), ...sourcesBelow('bench'), ...sourcesBelow('scripts')]
const shipped = packages.filter((file) => !file.isTest && file.path.split('/')[2] === 'src')
const core = shipped.filter((file) => file.path.startsWith('packages/core/src/'))

/** The folders of core, innermost first. A file imports only from its own folder and from those before it, types included. */
const LAYERS: readonly string[] = [
  'model',
  'injection.ts',
  'ports',
  'concurrency',
  'storage',
  'channel',
  'config',
  'flow',
  'shim',
  'adapters',
  'client',
  'pki',
  'inspect',
  'admin',
  'node',
  'node/peer',
  'node/orderer',
  'node/rpc',
  'compose',
  'network',
  'ledger-tools',
  'plugin',
  'plugin.ts',
  'host.ts',
  'inspect.ts',
  'testing.ts',
  'chaincode.ts',
  'worker.ts',
  'index.ts',
]

const layerOf = (path: string): number => LAYERS.findLastIndex((layer) => `${path}/`.startsWith(`packages/core/src/${layer}/`))

const offenses = (files: readonly SourceFile[], find: (file: SourceFile) => readonly string[]): string[] =>
  files.flatMap((file) => find(file).map((offense) => `${file.path}: ${offense}`))

describe('dependencies point inward', () => {
  it('every file of core belongs to a layer', () => {
    expect(core.filter((file) => layerOf(file.path) < 0).map((file) => file.path)).toEqual([])
  })

  it('no file of core imports from an outer layer', () => {
    const wrong = offenses(core, (file) =>
      file.imports.flatMap(({ target, specifier }) =>
        target?.startsWith('packages/core/src/') && layerOf(target) > layerOf(file.path)
          ? [`imports ${specifier} from an outer layer`]
          : [],
      ),
    )
    expect(wrong).toEqual([])
  })

  it('validation never imports commit', () => {
    const wrong = offenses(
      core.filter((file) => file.path.includes('/flow/validate/')),
      (file) =>
        file.imports.filter(({ target }) => target?.includes('/flow/commit/')).map(({ specifier }) => `imports ${specifier}`),
    )
    expect(wrong).toEqual([])
  })

  it('core names no plugin package', () => {
    const wrong = offenses(core, (file) =>
      file.imports.filter(({ specifier }) => /^@heddle\/(?!core)/.test(specifier)).map(({ specifier }) => `imports ${specifier}`),
    )
    expect(wrong).toEqual([])
  })

  it('a plugin imports only core, never another plugin', () => {
    const plugins = shipped.filter((file) => !/^packages\/(core|testkit|cli)\//.test(file.path))
    const wrong = offenses(plugins, (file) =>
      file.imports
        .filter(({ specifier }) => specifier.startsWith('@heddle/') && !specifier.startsWith('@heddle/core'))
        // The explorer is a front end of the REST gateway.
        .filter(({ specifier }) => !(specifier === '@heddle/rest' && file.path.startsWith('packages/explorer/')))
        .map(({ specifier }) => `imports ${specifier}`),
    )
    expect(wrong).toEqual([])
  })

  it('nothing that ships imports the deprecated entry for all plugins', () => {
    const isDeprecated = ({ specifier }: { specifier: string }): boolean => specifier === '@heddle/core/plugin'
    expect([...shipped, ...examples].filter(({ imports }) => imports.some(isDeprecated)).map(({ path }) => path)).toEqual([])
  })

  it('testkit imports core only', () => {
    const testkit = shipped.filter((file) => file.path.startsWith('packages/testkit/'))
    const wrong = offenses(testkit, (file) =>
      file.imports
        .filter(({ specifier }) => specifier.startsWith('@heddle/') && !specifier.startsWith('@heddle/core'))
        .map(({ specifier }) => `imports ${specifier}`),
    )
    expect(wrong).toEqual([])
  })

  it('packages reach each other by published names, never by relative paths', () => {
    const wrong = offenses([...shipped, ...examples], (file) => {
      const own = file.path.split('/').slice(0, 2).join('/')
      return file.imports
        .filter(({ target }) => target !== undefined && !target.startsWith(`${own}/`))
        .map(({ specifier }) => `imports ${specifier}`)
    })
    expect(wrong).toEqual([])
  })

  it('no package imports from test/ or bench/', () => {
    const wrong = offenses([...packages, ...examples], (file) =>
      file.imports.filter(({ target }) => /^(test|bench)\//.test(target ?? '')).map(({ specifier }) => `imports ${specifier}`),
    )
    expect(wrong).toEqual([])
  })

  it('a package has no folder of test programs: system tests are in test/system, and benchmarks in bench', () => {
    const allowed = /^packages\/[^/]+\/(src|test|sim|bin|templates|ui)\//
    expect(packages.map((file) => file.path).filter((path) => path.split('/').length > 3 && !allowed.test(path))).toEqual([])
  })

  it('only injection.ts imports tsyringe and reflect-metadata', () => {
    const wrong = offenses(shipped, (file) =>
      file.path === 'packages/core/src/injection.ts'
        ? []
        : file.imports
            .filter(({ specifier }) => /^(tsyringe|reflect-metadata)/.test(specifier))
            .map(({ specifier }) => `imports ${specifier}`),
    )
    expect(wrong).toEqual([])
  })

  it('there are no import cycles, even of types', () => {
    const graph = new Map(shipped.map((file) => [file.path, file.imports.flatMap(({ target }) => target ?? [])]))
    const cycles: string[] = []
    const done = new Set<string>()
    const visit = (path: string, trail: readonly string[]): void => {
      if (trail.includes(path)) {
        cycles.push([...trail.slice(trail.indexOf(path)), path].join(' → '))
        return
      }
      if (done.has(path)) return
      for (const next of graph.get(path) ?? []) visit(next, [...trail, path])
      done.add(path)
    }
    for (const path of graph.keys()) visit(path, [])
    expect(cycles).toEqual([])
  })
})

describe('every rule has one home', () => {
  const matching = (files: readonly SourceFile[], pattern: RegExp): string[] =>
    files.filter((file) => pattern.test(withoutComments(file.text))).map(({ path }) => path.replace(/^packages\/|src\//g, ''))

  it('one file knows the layout of the data folder', () => {
    const folders = /\bjoin\([^\n]*['`](?:nodes|public|organizations)['`/]/
    expect(matching(shipped, folders)).toEqual(['core/storage/data-folder.ts'])
  })

  it('one loop sends an envelope to orderers in turn, and one sends it to all', () => {
    const loop =
      /\bfirstResponse<BroadcastEndpoint|\bfor \([^\n]*\b(?:orderer|attempt)\b[^\n]*\n(?:[^\n]*\n){0,4}[^\n]*\.broadcast\(/
    expect(matching([...core, ...shipped.filter(({ path }) => path.startsWith('packages/cli/'))], loop)).toEqual([
      'core/client/orderers/broadcast-in-turn.ts',
      'core/client/orderers/quorum-broadcaster.ts',
    ])
  })

  it('core gives OpenSSL only the certificate that an MSP would read', () => {
    expect(matching(core, /new X509Certificate\(/)).toEqual(['core/model/pem.ts'])
  })

  it('one client calls the chaincode lifecycle', () => {
    const encodes = /\b(?:ApproveChaincode\w+|CommitChaincode\w+|CheckCommitReadiness|QueryChaincode\w+)Args\.encode\(/
    expect(matching(shipped, encodes)).toEqual(['core/admin/chaincode/lifecycle-client.ts'])
  })

  it('only the topology reads the option `only`, and whether a network is a consortium', () => {
    const network = core.filter(({ path }) => path.includes('/src/network/'))
    expect(matching(network, /\bonly(?: [!=]==|\?\.)|\bconfig\.consortium\b|\bconfig\.nodes\.length\b/)).toEqual([
      'core/network/consortium/join-channel.ts',
      'core/network/topology.ts',
    ])
  })

  it("core names plugins only as defaults, and consensus types only in Fabric's formats", () => {
    const names = /['"`|](?:@heddle\/(?!core\b)[a-z-]+(?:\/[a-z]+)?|solo|kafka|raft|etcdraft|bft|gossip)['"`|]/i
    expect(matching(core, names)).toEqual(['core/channel/genesis/consensus-metadata.ts', 'core/config/defaults.ts'])
  })
})

describe('one style', () => {
  it('members are `private`; `#name` is for what must not be logged or compared, and for the base classes of plugins', () => {
    const files = shipped.filter((file) => /\bthis\.#/.test(withoutComments(file.text))).map(({ path }) => path)
    expect(files.map((path) => path.replace(/^packages\/|src\//g, ''))).toEqual([
      'chaincode-sandbox/guest/crypto.ts',
      'core/adapters/environment/random.ts',
      'core/adapters/identity/x509-identity-provider.ts',
      'core/adapters/signature-pool/threaded-signature-pool.ts',
      'core/adapters/signature-pool/worker-group.ts',
      'core/adapters/state-db/remote/remote-state-db.ts',
      'core/client/context.ts',
      'core/node/peer/snapshots/ledger-snapshot.ts',
      'core/pki/ca/certificate-authority.ts',
      'fabric/client/grpc-channel.ts',
      'statedb-couchdb/client.ts',
      'transport-tcp/tcp-transport.ts',
    ])
  })

  it('a docstring tag starts its line', () => {
    const inline = /^\s*(?:\/\*\*|\*) .*\S @(?:throws|param|returns)\b.*$/gm
    expect(offenses(everything, (file) => file.text.match(inline) ?? [])).toEqual([])
  })
})

describe('determinism', () => {
  /** Folders whose code gets time, randomness and timers from the environment port only. */
  const pure = shipped.filter((file) =>
    /^packages\/(core\/src\/(model|ports|concurrency|channel|flow|node)|consensus-[a-z]+\/src)\//.test(file.path),
  )

  it('model, channel, flow, node and consensus take time and randomness from the environment', () => {
    // Long work yields after a fixed number of steps, which is the same in every run.
    const wrong = offenses(
      pure.filter(({ path }) => !path.endsWith('/concurrency/yield.ts')),
      (file) => {
        const found = withoutComments(file.text).match(
          /\bDate\.now\(|\bnew Date\(\)|\bMath\.random\(|\bset(?:Timeout|Interval|Immediate)\(|\bperformance\.now\(|\bprocess\.hrtime|\brandomBytes\(/g,
        )
        return found ?? []
      },
    )
    expect(wrong).toEqual([])
  })

  it('a consensus core is a pure state machine: it imports only from its folder, and knows no promises, time or timers', () => {
    const cores = shipped.filter((file) => /^packages\/consensus-[a-z]+\/src\/core\//.test(file.path))
    expect(cores.length).toBeGreaterThan(0)
    const wrong = offenses(cores, (file) => {
      const folder = file.path.split('/').slice(0, 4).join('/')
      const foreign = file.imports
        .filter(({ target }) => target === undefined || !target.startsWith(`${folder}/`))
        .map(({ specifier }) => `imports ${specifier}`)
      const impure = withoutComments(file.text).match(
        /\b(?:async|await|Promise|queueMicrotask|Date|performance|Math\.random|set(?:Timeout|Interval|Immediate)|process|globalThis)\b/g,
      )
      return [...foreign, ...(impure ?? [])]
    })
    expect(wrong).toEqual([])
  })

  it('model, channel, flow and consensus open no files and no sockets', () => {
    const wrong = offenses(
      // Kafka's settings name the type of TLS options.
      pure.filter(({ path }) => !path.includes('/node/') && path !== 'packages/consensus-kafka/src/cluster/settings.ts'),
      (file) =>
        file.imports
          .filter(({ specifier }) => /^node:(fs|net|http|https|tls|dgram|child_process|worker_threads)/.test(specifier))
          .map(({ specifier }) => `imports ${specifier}`),
    )
    expect(wrong).toEqual([])
  })
})

describe('vocabulary', () => {
  /** Names and spellings that were replaced by the field's standard terms. */
  const RETIRED = new RegExp(
    [
      '\\b\\w*PATIENCE\\w*|\\b(?:FIRST|LONGEST)_PAUSE\\b|\\b(?:class|interface|type) \\w+(?:Parts|Assembly)\\b',
      '\\b(?:class|interface|type) (?:Level|Turns|Endorsing|Collecting|Suspicion|Asking|Answering|Conversation|Survey|Recall|Office|Wish|Register|Door|News)\\b',
      '\\b(?:NetworkCore|LocalGateway|PatientGateway|Levelling|OneByOne|(?:Call|Client)Places|Passing(?:Map|Set)|Block(?:Foresight|Finding))\\b',
      '\\b(?:(?:Mute|Behind|Lull)Watch|CodeInAdvance|ThreadCrew|KeptAuthority|OldDeployments|toldWhenSlow|giveWay|writeWhole|isEverywhere|isAbsurd)\\b',
      '\\b(?:foresee|obstacle|anew|mend|mended|somebody|[oO]rganisations?|[eE]nrol|[bB]ehaviour)\\b|\\b(?:under way|in force|sign of life)\\b',
    ].join('|'),
    'g',
  )

  it('code and documents use no retired term', () => {
    const wrong = filesBelow('.')
      .filter((path) => /\.(ts|mjs|md|ya?ml)$/.test(path) && !path.endsWith('tidy.test.ts') && path !== 'CHANGELOG.md')
      .flatMap((path) => (readFileSync(join(root, path), 'utf8').match(RETIRED) ?? []).map((term) => `${path}: ${term}`))
    // The first is hashed into simulation traces. The second passes the British spelling as a typo. The others are a phrase of Fabric's.
    expect([...new Set(wrong)].sort()).toEqual([
      'packages/consensus-raft/sim/members.ts: anew',
      'packages/core/src/config/resolve-config.test.ts: organisations',
      'packages/fabric/src/services/gateway-status.ts: organisation',
      'packages/fabric/test/gateway-errors.test.ts: organisation',
    ])
  })
})

describe('style', () => {
  it('names are kebab-case', () => {
    const wrong = everything
      .map((file) => file.path)
      .filter((path) => !/^(\.?[a-z0-9-]+\/)*[a-z0-9-]+(\.[a-z0-9-]+)*$/.test(path))
    expect(wrong).toEqual([])
  })

  it('no folder or file is a drawer for everything', () => {
    expect(
      everything.map((file) => file.path).filter((path) => /(^|\/)(utils?|helpers?|misc|common-utils)(\/|\.)/.test(path)),
    ).toEqual([])
  })

  it('sources stay below 500 lines, tests below 1,000', () => {
    const wrong = everything.flatMap((file) => {
      const lines = file.text.split('\n').length
      return lines > (file.isTest ? 1000 : 500) ? [`${file.path}: ${lines} lines`] : []
    })
    expect(wrong).toEqual([])
  })

  it('no file is a chain of re-exports, apart from the entry points', () => {
    const entries = /^packages\/[a-z-]+\/src\/(index|plugin|host|inspect|testing|worker|benchmark|simulator|model\/index)\.ts$/
    const wrong = shipped
      .filter((file) => !entries.test(file.path) && /^export \* from/m.test(file.text))
      .map((file) => file.path)
    expect(wrong).toEqual([])
  })

  it('no source file is dead: each is reached from an entry point, a worker URL or a test', () => {
    const reached = new Set<string>()
    const byPath = new Map(everything.map((file) => [file.path, file]))
    const visit = (path: string): void => {
      const file = byPath.get(path)
      if (file === undefined || reached.has(path)) return
      reached.add(path)
      for (const { target } of file.imports) if (target !== undefined) visit(target)
      // A worker is started by URL, a program by its path.
      for (const [, name] of file.text.matchAll(/['"]\.\/([a-z0-9/-]+\.ts)['"]/g)) visit(path.replace(/[^/]+$/, name ?? ''))
    }
    for (const file of packages)
      if (
        /\/src\/(index|plugin|plugin\/[a-z-]+|host|inspect|testing|worker|benchmark|simulator|(model|client|adopt)\/index|grpc-client|chaincode|guest\/main|verify\/main|(chaincode|processes)\/plugin|main)\.ts$/.test(
          file.path,
        )
      )
        visit(file.path)
    expect(shipped.map((file) => file.path).filter((path) => !reached.has(path))).toEqual([])
  })

  it('no test is left alone or skipped without a reason', () => {
    const wrong = offenses(
      everything.filter((file) => file.isTest && !file.path.endsWith('tidy.test.ts')),
      (file) =>
        withoutComments(file.text).match(
          /\b(?:it|test|describe)\.(?:only|todo)\(|\b(?:it|test|describe)\.skip\((?!\s*[`'"][^`'"]*(?:because|needs|without|not installed|reason))/g,
        ) ?? [],
    )
    expect(wrong).toEqual([])
  })

  it('nothing speaks of the machine that it was written on', () => {
    const wrong = filesBelow('.')
      .filter((path) => /\.(ts|mjs|json|md|ya?ml)$/.test(path) && !path.endsWith('tidy.test.ts'))
      .filter((path) =>
        /\/work\/(main|shared)|\.\.\/shared\/|\/tmp\/(brief|ref)|registry\.npmjs\.org/.test(
          readFileSync(join(root, path), 'utf8'),
        ),
      )
    expect(wrong).toEqual([])
  })

  it('nothing that a run leaves behind is committed: keys, ledgers, databases', () => {
    const { stdout, status } = spawnSync('git', ['ls-files'], { cwd: root, encoding: 'utf8' })
    // Outside of a clone, as in an archive of the sources, the tree itself is what there is.
    const files = status === 0 ? stdout.split('\n') : filesBelow('.')
    const wrong = files.filter((path) => /(_sk|\.ldb|\.log|\.key|\/LOCK|\/MANIFEST-\d+|\/blocks-\d+)$|\/keystore\//.test(path))
    expect(wrong).toEqual([])
  })

  it('every package tells its types to compilers that read no exports too, as those of CommonJS tests under ts-jest', () => {
    type Entry = { readonly types?: string }
    for (const path of filesBelow('packages').filter((each) => /^packages\/[^/]+\/package\.json$/.test(each))) {
      const manifest = JSON.parse(readFileSync(join(root, path), 'utf8')) as {
        readonly exports?: Readonly<Record<string, Entry>>
        readonly types?: string
        readonly typesVersions?: { readonly '*': Readonly<Record<string, readonly string[]>> }
      }
      for (const [entry, { types }] of Object.entries(manifest.exports ?? {})) {
        if (types === undefined) continue
        const told = entry === '.' ? manifest.types : manifest.typesVersions?.['*'][entry.slice(2)]?.[0]
        expect(told, `${path}: ${entry}`).toBe(types)
      }
    }
  })

  it('every direct dependency has its reason in docs/dependencies.md', () => {
    const listed = existsSync(join(root, 'docs/dependencies.md')) ? readFileSync(join(root, 'docs/dependencies.md'), 'utf8') : ''
    const missing = filesBelow('.')
      .filter((path) => path.endsWith('package.json'))
      .flatMap((path) => {
        const manifest = JSON.parse(readFileSync(join(root, path), 'utf8')) as Record<string, Record<string, string> | undefined>
        return ['dependencies', 'devDependencies', 'optionalDependencies', 'peerDependencies'].flatMap((kind) =>
          Object.keys(manifest[kind] ?? {}),
        )
      })
      .filter((name) => !name.startsWith('@heddle/') && !listed.includes(`\`${name}\``))
    expect([...new Set(missing)]).toEqual([])
  })
})

it('declarations name what they take from a module of Node: a CommonJS project need not have esModuleInterop', () => {
  const declarations = readdirSync(join(root, 'packages'))
    .flatMap((name) => filesBelow(`packages/${name}/dist`))
    .filter((path) => path.endsWith('.d.ts'))
  expect(declarations.length).toBeGreaterThan(100)
  const takesDefault = (path: string): boolean => /^import \w+ from 'node:/m.test(readFileSync(join(root, path), 'utf8'))
  expect(declarations.filter(takesDefault)).toEqual([])
})
