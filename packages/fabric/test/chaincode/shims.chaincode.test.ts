// A differential test. The same probes run on each version of fabric-shim, in each runtime, and are compared with that
// version as a chaincode server over gRPC, where none of Heddle's code runs in the chaincode's process.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ChaincodeDefinition, createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { installNode } from './node-package.fixture.ts'

const PROBES = new URL('../support/chaincode/probes.fixture.cjs', import.meta.url)
const { names } = createRequire(import.meta.url)('../support/chaincode/probes.fixture.cjs') as { names: string[] }
const WRITING = ['seed', 'unawaited']
const VERSIONS = ['2.2.3', '2.4.2', '2.5.8']
const collections = [{ name: 'secrets', policy: "OR('Org1MSP.member')" }]

const CONTRACT = `const { Contract } = require('fabric-contract-api')
const { run } = require('./probes.cjs')
exports.contracts = [class Probes extends Contract {
  async probe(ctx, name) { return run(ctx.stub, name) }
}]`
const OWN_STUB = `const { run } = require('./probes.cjs')
exports.invoke = (stub) => run(stub, stub.getStringArgs()[1])`

let folder: string
let network: Network
const servers: ChildProcess[] = []

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-shims-'))
  const echo = defineChaincode({
    ok: (_stub, text) => text,
    fail: () => {
      throw new Error('no')
    },
  })
  network = await createNetwork({
    organizations: ['Org1'],
    storage: { folder },
    chaincodes: { echo: { chaincode: echo } },
    log: { level: 'error' },
  })
})

afterAll(async () => {
  await network?.stop()
  await Promise.all(servers.map((server) => server.kill('SIGKILL') && once(server, 'exit')))
  await rm(folder, { recursive: true })
})

let deployed = 0

/** Deploys a chaincode and returns the result of each probe. Over gRPC, writes that are not awaited are a race. */
async function probe(definition: ChaincodeDefinition, name = `probes${++deployed}`): Promise<Record<string, unknown>> {
  await network.channel('main').deploy(name, { ...definition, collections })
  const contract = network.gateway('Org1').contract(name)
  const results: Record<string, unknown> = {}
  for (const each of names) {
    if (definition.server !== undefined && each.startsWith('unawaited')) continue
    const options = { transient: { secret: 'text' } }
    const bytes = await (WRITING.includes(each)
      ? contract.submit('probe', each, options)
      : contract.evaluate('probe', each, options))
    results[each] = JSON.parse(Buffer.from(bytes).toString().replaceAll(name, 'NAME'))[0]
  }
  return results
}

const KEPT_WRITES = { unawaited: 'undefined', unawaitedWrites: 'Buffer 76' }

describe.each(VERSIONS)('fabric-shim %s', (version) => {
  let project: string
  let expected: Record<string, unknown>

  beforeAll(async () => {
    // The peer restores the dependencies from the registry.
    const dependencies = { 'fabric-shim': version, 'fabric-contract-api': version }
    const manifest = { main: 'index.js', scripts: { start: 'fabric-chaincode-node start' }, dependencies }
    const files = { 'index.js': CONTRACT, 'own-stub.js': OWN_STUB, 'probes.cjs': await readFile(PROBES, 'utf8') }
    project = (await installNode(network, manifest, files)).folder
    const [name, address] = [`server${++deployed}`, `127.0.0.1:${(await freePorts(1))[0]}`]
    const args = ['node_modules/fabric-shim/cli.js', 'server', '--chaincode-address', address, '--chaincode-id', name]
    servers.push(spawn(process.execPath, args, { cwd: project, stdio: 'ignore', env: { CORE_PEER_LOCALMSPID: 'Org1MSP' } }))
    expected = { ...(await probe({ server: { address, dialTimeout: 60_000 } }, name)), ...KEPT_WRITES }
  })

  it('gives the probes something to compare', () => {
    expect(expected).toMatchObject({
      state: ['Buffer 7b226e223a317d', 'Buffer '],
      longRange: 250,
      refusals: Array(4).fill('refused'),
    })
    expect(expected.creator).toContainEqual(['mspid: string', `idBytes: ${version < '2.5' ? 'Buffer' : 'Uint8Array'}`])
  })

  it.each(['inline', 'worker', 'process'])('behaves the same in the %s runtime', async (runtime) => {
    expect(await probe({ module: join(project, 'index.js'), runtime })).toEqual(expected)
  })

  it('behaves the same in a confined process', async () => {
    expect(await probe({ project })).toEqual(expected)
  })

  if (version !== VERSIONS.at(-1)) return

  // docs/reference/fabric-compatibility.md lists these differences.
  const differences = { errorText: expect.not.stringContaining('transaction ID'), missingValue: 'refused' }

  it.each(['inline', 'worker'])("differs from Heddle's stub in the %s runtime only as documented", async (runtime) => {
    expect(await probe({ module: join(project, 'own-stub.js'), runtime })).toEqual({ ...expected, ...differences })
  })

  it("differs from Heddle's stub in a confined process only as documented", async () => {
    const own = await installNode(network, {}, { 'index.js': OWN_STUB, 'probes.cjs': await readFile(PROBES, 'utf8') })
    expect(await probe({ project: own.folder })).toEqual({ ...expected, ...differences })
  })

  it('differs from the sandbox only as documented', async () => {
    expect(await probe({ module: join(project, 'index.js'), runtime: 'sandbox' })).toEqual({ ...expected, ...differences })
  })
})
