// The snippets run as a reader would run them: from separate files, against the built packages.
import { execFile } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify, stripVTControlCharacters } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import { serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, loadConfigFile } from '@heddle/sdk'
import { connect } from '@hyperledger/fabric-gateway'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { root } from './source-tree.ts'

const README = 'README.md'
/** The title of a block that is not a program by itself. */
const CONTINUED = 'compose.ts, continued'
const CONFIGURE = 'docs/guides/configure-and-run.md'
const CUSTOMIZE = 'docs/guides/customize-the-pipeline.md'
const DEPLOY = 'docs/guides/deploy-chaincode.md'
const QUERY = 'docs/guides/query-the-state.md'
const PRIVATE_DATA = 'docs/guides/use-private-data.md'
const RECOVER = 'docs/guides/back-up-and-recover.md'
const GOVERN = 'docs/guides/govern-a-channel.md'
const SNAPSHOTS = 'docs/guides/state-databases-and-snapshots.md'
const SERVICE = 'docs/plugins/service.md'
const TEST_CHAINCODE = 'docs/guides/test-chaincode.md'
const CONTRACT = 'docs/guides/write-a-contract.md'
const HOT_KEYS = 'docs/guides/handle-hot-keys.md'
const CONNECT = 'docs/guides/connect-an-application.md'
const HTTP = 'docs/guides/serve-over-http.md'
const RECEIPTS = 'docs/guides/verify-a-receipt.md'
const RUNTIMES = 'docs/guides/chaincode-runtimes.md'
const FOUNDING = 'docs/reference/founding.md'
const GATEWAY = 'docs/reference/gateway.md'
const TESTKIT = 'packages/testkit/README.md'

/** The example in the README of each base package. */
const PACKAGE_EXAMPLES = Object.entries({
  api: 'first-block.ts',
  client: 'call.ts',
  core: 'wrap.ts',
  sdk: 'compose.ts',
  'consensus-kit': 'single.ts',
  storage: 'query.ts',
  'identity-x509': 'issue.ts',
  'chaincode-node': 'inline.ts',
}).map(([name, file]): [string, string] => [`packages/${name}/README.md`, file])

/** The snippets of each page. */
const SNIPPETS: Readonly<Record<string, readonly string[]>> = {
  [README]: ['compose.ts'],
  [CONFIGURE]: ['network.yaml', 'ordering.yaml', 'typed.ts', 'variables.yaml', 'regions.yaml', 'machines.yaml'],
  [CUSTOMIZE]: ['wrap.ts', 'replace.ts', 'commit-log.ts'],
  [DEPLOY]: ['network.yaml', 'excerpt of package.json', 'asset-contract.cjs', 'run-contract.ts'],
  [QUERY]: ['cars.ts', 'META-INF/statedb/couchdb/indexes/by-owner.json', 'history.ts'],
  [PRIVATE_DATA]: ['trade.ts', 'prices.ts', 'market.ts', 'stream.ts'],
  'docs/guides/deploy-a-consortium.md': ['exchange/orders.ts', 'buyer/network.yaml'],
  [RECOVER]: ['scrub.yaml', 'verify.ts', 'restore-a-peer.ts'],
  [GOVERN]: ['sign-in-turn.ts'],
  [SNAPSHOTS]: ['network.yaml', 'join-by-snapshot.ts'],
  [SERVICE]: ['counter.ts', 'network.yaml'],
  [TEST_CHAINCODE]: ['rent.ts', 'rent.test.ts', 'invalid.ts', 'invariant.ts', 'trace.ts', 'replay.ts'],
  [CONTRACT]: ['custody.ts', 'call.ts', 'auctions.ts', 'search.ts', 'src/start.ts'],
  'docs/guides/call-other-contracts.md': ['cash.ts', 'trades.ts', 'settle.ts'],
  'docs/guides/change-a-contract.md': ['first.ts', 'refused.ts', 'upgrade.ts', 'move.ts'],
  'docs/guides/copy-into-sql.md': ['mirror.ts'],
  'docs/guides/require-two-parties.md': ['deal.ts'],
  [HOT_KEYS]: ['visits.ts', 'hot-key.ts', 'count.ts'],
  [CONNECT]: ['app.ts', 'targets.ts', 'listen.ts', 'once.ts', 'past.ts', 'two-peers.ts'],
  [HTTP]: ['network.yaml', 'production.yaml', 'mount.ts', 'page.ts', 'backend.ts'],
  [RECEIPTS]: ['receipt.ts'],
  [RUNTIMES]: ['network.yaml', 'separate-user.yaml', 'sandboxed.ts', 'sandbox.yaml'],
  'docs/reference/client.md': ['nginx.conf', 'sign-offline.ts'],
  [FOUNDING]: ['found.ts'],
  [GATEWAY]: ['fast-signing.ts'],
  ...Object.fromEntries(PACKAGE_EXAMPLES.map(([page, file]) => [page, [file]])),
  [TESTKIT]: ['conformance.test.ts'],
}

const folder = join(root, '.cache', 'docs-snippets')
const run = promisify(execFile)
const read = (page: string): string => readFileSync(join(root, page), 'utf8')
const folderOf = (page: string): string => join(folder, page.replace(/\W/g, '-'))

function blocksOf(page: string): { language: string; title: string; code: string }[] {
  return [...read(page).matchAll(/^```(\w+) ?([^\n]*)\n(.*?)^```$/gms)].map(([, language, title, code]) => ({
    language: language!,
    title: title!,
    code: code!,
  }))
}

/** Returns the code blocks of a page. */
const snippetsOf = (page: string) =>
  blocksOf(page).filter(({ language, title }) => !['sh', 'sql', 'text', 'mermaid'].includes(language) && title !== CONTINUED)

async function output(page: string, ...args: string[]): Promise<string> {
  return (await run(process.execPath, args, { cwd: folderOf(page), maxBuffer: 1 << 24 })).stdout
}

let compilerOutput: string

beforeAll(async () => {
  rmSync(folder, { recursive: true, force: true })
  for (const page of Object.keys(SNIPPETS)) {
    // Readers save the snippets in a starter project.
    cpSync(join(root, 'packages/cli/templates/starter/src/contract.ts'), join(folderOf(page), 'src/contract.ts'))
    for (const { title, code } of snippetsOf(page)) {
      // Some snippets about overrides only create a network. A config update commits block 1 through them.
      const commit = "await network.channel('main').setBatchTimeout(250)\n"
      const suffix = page === CUSTOMIZE && title !== 'wrap.ts' ? commit : ''
      const path = join(folderOf(page), title || 'unnamed')
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, code + suffix)
    }
  }
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  // Each file is emitted next to its source, because Node cannot run a snippet with decorators as TypeScript.
  const compilerOptions = { composite: false, declaration: false, declarationMap: false, sourceMap: false, rootDir: '.' }
  const tsconfig = { extends: '../../tsconfig.base.json', compilerOptions, include: ['**/*.ts'] }
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(tsconfig))
  const tsc = run(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', folder], { cwd: root })
  compilerOutput = (await tsc.catch((error: { stdout: string }) => error)).stdout
})

describe('snippets', () => {
  it.each(Object.keys(SNIPPETS))('of %s are exactly the expected ones, each with a name', (page) => {
    expect(snippetsOf(page).map(({ title }) => title)).toEqual(SNIPPETS[page])
  })

  it('have no type errors', () => {
    expect(compilerOutput).toBe('')
  })

  it.each([
    [README, 'compose.ts'],
    ...PACKAGE_EXAMPLES,
    [RECOVER, 'verify.ts'],
    [RECOVER, 'restore-a-peer.ts'],
    [GOVERN, 'sign-in-turn.ts'],
    [FOUNDING, 'found.ts'],
    [HTTP, 'backend.ts'],
    [SNAPSHOTS, 'join-by-snapshot.ts'],
  ])('%s: %s prints what the text says', async (page, name) => {
    const [, promised] = /It prints `([^`]+)`/.exec(read(page).split(`\`\`\`ts ${name}\n`)[1]!)!
    expect(await output(page, name)).toBe(`${promised}\n`)
  })

  const shownOutputs = Object.keys(SNIPPETS)
    // These programs need `heddle dev`, so starter.system.test.ts runs them.
    .filter((page) => page !== CONNECT)
    .flatMap((page) => blocksOf(page).map(({ title, code }) => [page, title.split('output of ')[1] ?? '', code] as const))
    .filter(([, name]) => name !== '')

  it.each(shownOutputs)('%s: %s prints the output shown below it', async (page, name, shown) => {
    const pattern = shown.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&').replaceAll('…', '.*')
    expect(stripVTControlCharacters(await output(page, name))).toMatch(new RegExp(`^${pattern}$`, 's'))
  })

  it("the testkit's example runs", async () => {
    expect(await output(TESTKIT, 'conformance.test.ts')).not.toBe('')
  })

  it.each([
    [CONFIGURE, 'network.yaml', 'deals', ['Buyer', 'Seller']],
    [CONFIGURE, 'ordering.yaml', 'main', ['Org1', 'Org2']],
    [DEPLOY, 'network.yaml', 'main', ['Org1', 'Org2']],
    [SERVICE, 'network.yaml', 'main', ['Org1', 'Org2']],
    [CONFIGURE, 'variables.yaml', 'main', ['Buyer']],
    [HTTP, 'network.yaml', 'main', ['Org1']],
    [HTTP, 'production.yaml', 'main', ['Org1']],
    [RUNTIMES, 'network.yaml', 'main', ['Org1', 'Org2']],
    [RUNTIMES, 'separate-user.yaml', 'main', ['Org1']],
    [RUNTIMES, 'sandbox.yaml', 'main', ['Org1']],
    [CONFIGURE, 'machines.yaml', 'main', ['Buyer', 'Seller']],
    [CONFIGURE, 'regions.yaml', 'europe', ['Bank']],
  ])('%s: %s is a valid configuration', async (page, name, channel, organizations) => {
    const config = await loadConfigFile(join(folderOf(page), name))
    expect(config.organizations.map((each) => each.name)).toEqual(organizations)
    expect(config.channels[0]).toMatchObject({ name: channel, organizations })
  })
})

describe(CUSTOMIZE, () => {
  it('replace.ts commits with the replaced components', async () => {
    expect(await output(CUSTOMIZE, 'replace.ts')).toBe('')
  })

  it('commit-log.ts sees the commit, once it is compiled', async () => {
    expect(await output(CUSTOMIZE, 'commit-log.js')).toMatch(/^1 \[/)
  })
})

it('runs the service of the service guide', async () => {
  expect(await output(SERVICE, 'counter.ts')).toContain("plugin: 'heddle-counter'")
})

it("commits transactions of Fabric's client with the signer of fast-signing.ts", async () => {
  const { fastSigning } = await import(join(folderOf(GATEWAY), 'fast-signing.js'))
  const chaincode = defineChaincode({ echo: async (_, text = '') => text })
  await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { echo: { chaincode } } })
  await using services = await serveFabric(network)
  const client = new grpc.Client(services.address('peer0.org1')!, grpc.credentials.createInsecure())
  onTestFinished(() => client.close())
  const { mspId, certificate, privateKey } = network.organization('Org1').identity('client')
  const identity = { mspId, credentials: Buffer.from(certificate) }
  const contract = connect({ client, identity, ...fastSigning(createPrivateKey(privateKey)) })
    .getNetwork('main')
    .getContract('echo')
  // Ten transactions have thirty signatures, so a signer that does not convert to a low S passes once in a billion runs.
  const texts = [...'0123456789']
  const results = await Promise.all(texts.map((text) => contract.submitTransaction('echo', text)))
  expect(results.map((result) => Buffer.from(result).toString())).toEqual(texts)
})

describe(README, () => {
  /** Runs a variant of compose.ts, and returns its last line. */
  async function runEdited(edit: (code: string) => string): Promise<string | undefined> {
    writeFileSync(join(folderOf(README), 'edited.ts'), edit(snippetsOf(README)[0]!.code))
    return (await output(README, 'edited.ts')).trim().split('\n').at(-1)
  }
  const report = 'console.log(network.status().ordering, (await bank.evaluate.list())[0].owner)'

  it('continues compose.ts with a migration', async () => {
    const { code: swap } = blocksOf(README).find(({ title }) => title === CONTINUED)!
    expect(await runEdited((code) => code + swap + report)).toBe('@heddle/consensus-bft ShopMSP')
  })
})

describe('examples/letter-of-credit/README.md', () => {
  it('shows the letter of credit as npm start prints it', async () => {
    // Use the example's own network with a separate data folder.
    const example = 'examples/letter-of-credit'
    const config = read(`${example}/network.yaml`).replace('./dist/', `../../../${example}/dist/`)
    writeFileSync(join(folderOf(README), 'letters.yaml'), config)
    const stdout = await output(README, join(root, example, 'dist/main.js'), '--config', 'letters.yaml')
    // Times and salts differ from run to run, and so do block numbers, because concurrent approvals may share a block.
    const withoutTimes = (text: string) => text.replace(/(block \d+)? +\d+\.\d ms$|[\da-f]{32}/gm, '')
    const excerpt = blocksOf(`${example}/README.md`).find(({ code }) => code.startsWith('== LC-2041'))!.code
    expect(withoutTimes(stdout)).toContain(withoutTimes(excerpt))
  })
})
