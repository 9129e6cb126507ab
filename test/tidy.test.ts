import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { BASE, packageSources, packages, shipped, shippedBelow } from './package-tree.ts'
import { filesBelow, offenses, root, type SourceFile, sourcesBelow } from './source-tree.ts'

const everything = [...packageSources, ...['examples', 'test', 'bench', 'scripts'].flatMap(sourcesBelow)]
const base = shippedBelow(...BASE)

describe('every rule has one home', () => {
  const matching = (files: readonly SourceFile[], pattern: RegExp): string[] =>
    files.filter((file) => pattern.test(file.code)).map(({ path }) => path.replace(/^packages\/|src\//g, ''))

  it('one file knows the layout of the data folder', () => {
    const folders = /\bjoin\([^\n]*['`](?:nodes|public|organizations)['`/]/
    expect(matching(shipped, folders)).toEqual(['api/files/data-folder.ts'])
  })

  it('one function lists folders, so that foreign entries are ignored everywhere', () => {
    const listing = shippedBelow(
      'storage',
      'core',
      'sdk/features',
      'sdk/ledger-tools',
      'sdk/network',
      'sdk/nodes',
      'sdk/governance',
    )
    const unfiltered = listing.filter(({ code }) => !code.includes('isForeignEntry('))
    // One protects everything in a folder. The others accept only the names of LevelDB's files or of markers.
    expect(matching(unfiltered, /\breaddir(?:Sync)?\(/).sort()).toEqual([
      'sdk/features/recovery/copy-markers.ts',
      'sdk/features/upkeep/verify/stored-state.ts',
      'storage/disk/private-folder.ts',
      'storage/level/open-database.ts',
      'storage/level/table-check.ts',
    ])
  })

  it('one function checks the site of an HTTP request', () => {
    expect(matching(shipped, /sec-fetch-site|\bheaders\.origin\b/)).toEqual(['api/transport/site-check.ts'])
  })

  it('one class limits and stops HTTP servers', () => {
    expect(matching(shipped, /\bConnectionLimit\.of\(|\bcloseAllConnections\(/)).toEqual(['api/transport/http-listener.ts'])
  })

  it('one loop sends an envelope to orderers in turn, and one sends it to all', () => {
    const loop =
      /\bfirstResponse<BroadcastEndpoint|\bfor \([^\n]*\b(?:orderer|attempt)\b[^\n]*\n(?:[^\n]*\n){0,4}[^\n]*\.broadcast\(/
    expect(matching(shippedBelow(...BASE, 'cli'), loop)).toEqual([
      'core/gateway/broadcast/broadcast-in-turn.ts',
      'core/gateway/broadcast/quorum-broadcaster.ts',
    ])
  })

  it('the base packages give OpenSSL only the certificate that an MSP would read', () => {
    expect(matching(base, /new X509Certificate\(/)).toEqual(['api/model/pem.ts'])
  })

  it('no message of api, core or storage quotes a command, because remedies are data', () => {
    const command =
      /^(?!\s*(\/?\*|\/\/)).*heddle (backup|restore|status|verify|import|dev|node|channel|chaincode|snapshot|private-data)\b/m
    expect(shippedBelow('api', 'core', 'storage').flatMap(({ path, text }) => (command.test(text) ? path : []))).toEqual([])
  })

  it('one client calls the chaincode lifecycle', () => {
    const encodes = /\b(?:ApproveChaincode\w+|CommitChaincode\w+|CheckCommitReadiness|QueryChaincode\w+)Args\.encode\(/
    expect(matching(shipped, encodes)).toEqual(['sdk/admin/chaincode/lifecycle-client.ts'])
  })

  it('only the topology reads the option `only`, and whether a network is a consortium', () => {
    const network = shippedBelow('sdk/network', 'sdk/features/migration/network', 'sdk/features/status/health')
    expect(matching(network, /\bonly(?: [!=]==|\?\.)|\bconfig\.consortium\b|\bconfig\.nodes\.length\b/)).toEqual([
      'sdk/network/consortium/join-channel.ts',
      'sdk/network/hosting/topology.ts',
    ])
  })

  it("the base packages name other plugins only as defaults, and consensus types only in Fabric's formats", () => {
    const otherPackage = `@heddle/(?!(?:${BASE.join('|')})['"\`/])[a-z-]+(?:/[a-z]+)?`
    const names = new RegExp(`['"\`|](?:${otherPackage}|solo|kafka|raft|etcdraft|bft|gossip)['"\`|]`, 'i')
    expect(matching(base, names)).toEqual(['api/channel/consensus-metadata.ts', 'core/config/defaults.ts'])
  })
})

describe('one style', () => {
  it('members are `private`; `#name` is for what must not be logged or compared, and for the base classes of plugins', () => {
    const files = shipped.filter((file) => /\bthis\.#/.test(file.code)).map(({ path }) => path)
    expect(files.map((path) => path.replace(/^packages\/|src\//g, ''))).toEqual([
      'api/environment/random.ts',
      'chaincode-sandbox/guest/crypto.ts',
      'client/gateway/context.ts',
      'client/grpc/grpc-channel.ts',
      'client/grpc/grpc-gateway.ts',
      'identity-x509/ca/certificate-authority.ts',
      'identity-x509/msp/x509-identity-provider.ts',
      'identity-x509/signature-pool/threaded-signature-pool.ts',
      'identity-x509/signature-pool/worker-group.ts',
      'sdk/features/snapshots/ledger-snapshot.ts',
      'statedb-couchdb/client.ts',
      'statedb-couchdb/login.ts',
      'storage/state-db/remote/remote-state-db.ts',
      'transport-tcp/tcp-transport.ts',
    ])
  })

  it('a docstring tag starts its line', () => {
    const inline = /^\s*(?:\/\*\*|\*) .*\S @(?:throws|param|returns)\b.*$/gm
    expect(offenses(everything, (file) => file.text.match(inline) ?? [])).toEqual([])
  })
})

describe('determinism', () => {
  /** The formats, the pipeline and consensus, which reach the outside only through the environment port. */
  const pure = [
    ...shippedBelow('api/model', 'api/ports', 'api/concurrency', 'api/channel', 'api/endorsement', 'api/ordering', 'api/deliver'),
    ...shippedBelow('core/channel', 'core/extension-points', 'core/concurrency', 'sdk/channel-config'),
    ...shippedBelow('core/endorse', 'core/order', 'core/deliver', 'core/validate', 'core/commit', 'core/private-data'),
    ...shippedBelow(
      'core/lifecycle/packages',
      'core/lifecycle/system-chaincode',
      'sdk/features/upkeep/scrub',
      'sdk/features/key-holds',
    ),
    ...shipped.filter(({ path }) => path.startsWith('packages/consensus-')),
  ]
  const nodes = [
    ...shippedBelow('core/node', 'core/gateway', 'core/lifecycle', 'sdk/nodes', 'sdk/rpc', 'sdk/directory'),
    // The rest of the features runs in commands and in the process's own servers.
    ...shippedBelow('sdk/features').filter(({ path }) => !/\/(backup|rebuild|verify|health)\/|\/import-ledger/.test(path)),
  ]

  it('the formats, the pipeline, consensus and nodes take time and randomness from the environment', () => {
    // Long work yields after a fixed number of steps, which is the same in every run.
    const wrong = offenses(
      [...pure, ...nodes].filter(({ path }) => !path.endsWith('/concurrency/yield.ts')),
      (file) => {
        const found = file.code.match(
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
      const impure = file.code.match(
        /\b(?:async|await|Promise|queueMicrotask|Date|performance|Math\.random|set(?:Timeout|Interval|Immediate)|process|globalThis)\b/g,
      )
      return [...foreign, ...(impure ?? [])]
    })
    expect(wrong).toEqual([])
  })

  it('the formats, the pipeline and consensus open no files and no sockets', () => {
    const wrong = offenses(
      // Kafka's settings name the type of TLS options.
      pure.filter(({ path }) => path !== 'packages/consensus-kafka/src/cluster/settings.ts'),
      (file) =>
        file.imports
          .filter(({ specifier }) => /^node:(fs|net|http|https|tls|dgram|child_process|worker_threads)/.test(specifier))
          .map(({ specifier }) => `imports ${specifier}`),
    )
    expect(wrong).toEqual([])
  })
})

describe('style', () => {
  it('names are kebab-case', () => {
    const wrong = everything
      .map((file) => file.path)
      .filter((path) => !/^(\.?[a-z0-9-]+(\.fixture)?\/)*[a-z0-9-]+(\.[a-z0-9-]+)*$/.test(path))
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
    const entries = new Set(packages.flatMap(({ entries }) => [...entries.values()]))
    const wrong = shipped.filter((file) => !entries.has(file) && /^export \* from/m.test(file.code)).map((file) => file.path)
    expect(wrong).toEqual([])
  })

  it('no test is left alone or skipped without a reason', () => {
    const wrong = offenses(
      everything.filter((file) => file.isTest && !file.path.endsWith('tidy.test.ts')),
      (file) =>
        file.code.match(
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
    .filter((name) => existsSync(join(root, 'packages', name, 'tsconfig.json')))
    .flatMap((name) => filesBelow(`packages/${name}/dist`))
    .filter((path) => path.endsWith('.d.ts'))
  expect(declarations.length).toBeGreaterThan(100)
  const takesDefault = (path: string): boolean => /^import \w+ from 'node:/m.test(readFileSync(join(root, path), 'utf8'))
  expect(declarations.filter(takesDefault)).toEqual([])
})
