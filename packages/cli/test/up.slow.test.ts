import { type ChildProcess, spawn } from 'node:child_process'
import { cp, mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { runCommand } from './run-command.fixture.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const program = join(root, 'packages/cli/dist/main.js')
const moduleOf = (name: string): string => JSON.stringify(fileURLToPath(import.meta.resolve(name)))

const CHAINCODE = `export default {
  async invoke(stub) {
    const { fcn, params: [key, value] } = stub.getFunctionAndParameters()
    if (fcn === 'put') {
      await stub.putState(key, Buffer.from(value))
      return 'was put'
    }
    if (fcn === 'scan') return JSON.stringify(await Array.fromAsync(stub.getPrivateDataByRange('deals', '', '')))
    if (fcn === 'peek') return 'secret: ' + (await stub.getPrivateData('_implicit_org_Org1MSP', key))
    const found = await stub.getState(key)
    if (found.length === 0) throw new Error('there is no ' + key)
    return found
  },
}
`

let folder: string
let up: ChildProcess
let config: string

interface Ran {
  readonly status: number | null
  readonly out: string
  readonly err: string
}

async function heddle(...args: string[]): Promise<Ran> {
  const { status, stdout, stderr } = await runCommand(args)
  return { status, out: stdout, err: stderr }
}

const json = ({ out }: Ran): Record<string, unknown> => JSON.parse(out)

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-up-'))
  const [one, two, orderer] = await freePorts(3)
  config = join(folder, 'network.yaml')
  await writeFile(join(folder, 'chaincode.mjs'), CHAINCODE)
  await writeFile(
    config,
    `organizations: [Org1, Org2]
ordering: ${moduleOf('@heddle/consensus-solo')}
chaincodes:
  store: { module: ./chaincode.mjs, collections: [{ name: deals, policy: "OR('Org1MSP.member', 'Org2MSP.member')" }] }
storage: { folder: ./data }
services:
  peer0.org1: 127.0.0.1:${one}
  peer0.org2: 127.0.0.1:${two}
  orderer0.orderer: 127.0.0.1:${orderer}
`,
  )
  up = spawn(process.execPath, [program, 'up', '--json', '--config', config], { stdio: ['ignore', 'pipe', 'inherit'] })
  const lines = createInterface({ input: up.stdout! })[Symbol.asyncIterator]()
  const { value } = await lines.next()
  expect(JSON.parse(value as string)).toMatchObject({
    event: 'ready',
    nodes: [{ name: 'peer0.org1', services: `127.0.0.1:${one}` }, {}, {}],
  })
})
afterAll(async () => {
  if (up.exitCode === null) {
    const ended = new Promise((resolve) => up.on('exit', resolve))
    up.kill('SIGKILL')
    await ended
  }
  await rm(folder, { recursive: true })
})

describe('a running network', () => {
  const to = (...args: string[]) => [...args, '--config', config]

  it('accepts transactions and queries from the command line', async () => {
    const submitted = await heddle(...to('submit', 'store', 'put', 'a', '1', '--json'))
    expect(submitted.status).toBe(0)
    expect(json(submitted)).toMatchObject({ status: 'VALID', result: 'was put' })
    expect(await heddle(...to('query', 'store', 'get', 'a', '--organization', 'Org2'))).toMatchObject({ status: 0, out: '1\n' })
  })

  it('asks before it publishes what a function has only read from private data', async () => {
    const peek = (...options: string[]) => heddle(...to('submit', 'store', 'peek', 'a', '--endorser', 'Org1MSP', ...options))
    expect(await peek()).toMatchObject({ out: '', err: expect.stringMatching(/use `heddle query`.*COMMAND_NOT_CONFIRMED/s) })
    expect((await heddle(...to('submit', 'store', 'scan'))).err).toContain('COMMAND_NOT_CONFIRMED')
    expect((await peek('--yes')).out).toMatch(/ in block \d+$/m)
  })

  it('takes a snapshot that equals the exported one, and prunes below it', async () => {
    const atOrg2 = (...args: string[]) => heddle(...to('snapshot', ...args, '--organization', 'Org2', '--json'))
    const { block, hash, path } = json(await atOrg2('create'))
    const ledger = join(folder, 'data/nodes/peer0.org2')
    const exported = await heddle(
      'snapshot',
      'export',
      ledger,
      '--block',
      `${block}`,
      '--output',
      join(folder, 'exported'),
      '--json',
    )
    expect(json(exported)).toMatchObject({ block, hash })
    expect(json(await atOrg2('prune', '--block', `${block}`))).toEqual({ channel: 'main', first: block })
    expect(json(await atOrg2('list'))).toMatchObject({ first: block, snapshots: [{ block, path }], pending: [] })
    expect((await heddle(...to('blocks', 'show', '1', '--organization', 'Org2'))).err).toContain(`starts at block ${block}`)
  })

  it("asks a named peer about itself as a user of that peer's organization", async () => {
    const report = await heddle(...to('private-data', 'missing', '--peer', 'peer0.org2', '--json'))
    expect(json(report)).toEqual({ peer: 'peer0.org2', channel: 'main', missing: [] })
    expect(await heddle(...to('channel', 'list', '--peer', 'peer0.org2'))).toMatchObject({
      status: 0,
      out: expect.stringContaining('main'),
    })
  })

  it('exits with 1 and the message of the chaincode if it rejects a call', async () => {
    const refused = await heddle(...to('query', 'store', 'get', 'nothing'))
    expect(refused).toMatchObject({
      status: 1,
      err: expect.stringMatching(/COMMAND_REFUSED.*EVALUATE_REFUSED.*there is no nothing/s),
    })
    // The wait for a block times out, unless the block is quicker than the shortest timer.
    await expect
      .poll(() => heddle(...to('submit', 'store', 'put', 'a', '1', '--timeout', '0')))
      .toMatchObject({
        status: 4,
        err: expect.stringContaining('COMMAND_OUTCOME_UNKNOWN'),
      })
    const asJson = await heddle(...to('submit', 'store', 'get', 'nothing', '--json'))
    expect(json(asJson)).toMatchObject({
      error: { code: 'COMMAND_REFUSED', data: { reason: 'ENDORSE_REFUSED', details: [{ mspId: 'Org1MSP' }] } },
    })
  })

  it('exits with 2 and lists the valid names for an unknown name', async () => {
    expect(await heddle(...to('query', 'store', 'get', 'a', '--organization', 'Org9'))).toMatchObject({
      status: 2,
      err: expect.stringContaining('Org1, Org2'),
    })
    expect(await heddle(...to('query', 'store', 'get', 'a', '--as', 'nobody'))).toMatchObject({
      status: 1,
      err: expect.stringContaining('no user nobody'),
    })
    // A user may query another organization's peer.
    expect(await heddle(...to('query', 'store', 'get', 'a', '--peer', 'peer0.org2'))).toMatchObject({ status: 0 })
    // Only Org2's administrator may read the state of its peer.
    expect(await heddle(...to('state', 'get', 'store', 'a', '--peer', 'peer0.org2'))).toMatchObject({ status: 0 })
    expect(await heddle(...to('query', 'store', 'get', 'a', '--peer', 'peer9.org2'))).toMatchObject({
      status: 2,
      err: expect.stringContaining('peer0.org1, peer0.org2'),
    })
    expect(await heddle('node', 'start', '--config', config, '--node', 'peer9.org1')).toMatchObject({
      status: 2,
      err: expect.stringContaining('peer0.org1'),
    })
  })

  it('shows its blocks', async () => {
    const listed = await heddle(...to('blocks', 'list', '--json'))
    const blocks = listed.out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
    expect(blocks.map(({ number }) => number)).toEqual(blocks.map((_, i) => i))
    const shown = json(await heddle(...to('blocks', 'show', String(blocks.length - 1), '--json')))
    expect(shown).toMatchObject({
      number: blocks.length - 1,
      hash: blocks.at(-1).hash,
      signedBy: ['OrdererMSP'],
      transactions: [
        {
          status: 'VALID',
          creator: 'Org1MSP',
          actions: [{ chaincode: 'store', endorsedBy: ['Org1MSP', 'Org2MSP'], writes: [{ key: 'a', value: '1' }] }],
        },
      ],
    })
    expect(await heddle(...to('blocks', 'show', 'x'))).toMatchObject({ status: 2 })
    expect(await heddle(...to('blocks', 'show', '9999'))).toMatchObject({
      status: 1,
      err: expect.stringContaining('does not exist yet'),
    })
    expect((await heddle(...to('blocks', 'list', '--from', '1', '--limit', '1'))).out.trim().split('\n')).toHaveLength(1)
    // By default, the latest blocks are listed.
    expect(json(await heddle(...to('blocks', 'list', '--limit', '1', '--json')))).toMatchObject({ number: blocks.length - 1 })
  })

  it('lists channels and shows the configuration of one', async () => {
    expect(json(await heddle(...to('channel', 'list', '--json')))).toMatchObject({
      peer: 'peer0.org1',
      channels: [{ name: 'main', height: expect.any(Number) }],
    })
    const inspected = json(await heddle(...to('channel', 'inspect', '--json')))
    expect(inspected).toMatchObject({
      channel: 'main',
      config: {
        groups: {
          Application: {
            groups: {
              Org1: { values: { MSP: { value: { name: 'Org1MSP', rootCerts: [expect.stringContaining('text:-----BEGIN')] } } } },
            },
            policies: { Endorsement: { policy: 'MAJORITY Endorsement' } },
          },
          Orderer: { values: { BatchTimeout: { value: { timeout: expect.any(String) } } } },
        },
      },
    })
  })

  it('updates a channel after showing the diff and getting confirmation', async () => {
    const change = ['--set', 'Orderer/BatchTimeout=timeout:750ms', '--set', 'Application/Endorsement=ANY Endorsement']
    const compared = json(await heddle(...to('channel', 'update', ...change, '--dry-run', '--json')))
    expect(compared).toMatchObject({ event: 'compared', signedBy: ['Org1MSP', 'Org2MSP', 'OrdererMSP'] })
    expect((compared.diff as string[]).filter((line) => /^[-+]/.test(line)).map((line) => line.replace(/\s+/g, ' '))).toEqual([
      '- policy: MAJORITY Endorsement',
      '+ policy: ANY Endorsement',
      expect.stringMatching(/^- timeout: /),
      '+ timeout: 750ms',
    ])
    expect(await heddle(...to('channel', 'update', ...change))).toMatchObject({
      status: 1,
      err: expect.stringContaining('COMMAND_NOT_CONFIRMED'),
    })
    // One organization's administrator is not a majority of two.
    expect(await heddle(...to('channel', 'update', ...change, '--signed-by', 'Org1', '--yes'))).toMatchObject({
      status: 1,
      err: expect.stringMatching(/COMMAND_SIGNATURES_MISSING.*Application\/Admins still needs Org2MSP.admin/s),
    })
    const updated = json(await heddle(...to('channel', 'update', ...change, '--yes', '--json')))
    expect(updated).toMatchObject({ event: 'updated', blockNumber: expect.any(Number) })
    const yaml = (await heddle(...to('channel', 'inspect'))).out
    expect(yaml).toContain('timeout: 750ms')
    // An unedited file results in no change.
    const file = join(folder, 'channel.yaml')
    await writeFile(file, yaml)
    expect(await heddle(...to('channel', 'update', '--file', file, '--yes'))).toMatchObject({
      status: 1,
      err: expect.stringContaining('CONFIG_UPDATE_NO_CHANGE'),
    })
    await writeFile(file, yaml.replace('timeout: 750ms', 'timeuot: 750ms'))
    expect(await heddle(...to('channel', 'update', '--file', file, '--yes'))).toMatchObject({
      status: 1,
      err: expect.stringMatching(/COMMAND_BAD_CHANNEL_CONFIG[\s\S]*Orderer\/BatchTimeout[\s\S]*'timeuot' is not one of timeout/),
    })
  })

  it('refuses an update that would lock everyone out, and signs with the available keys', async () => {
    for (const change of ["Application/Admins=OR('Org9MSP.admin')", 'Orderer/BlockValidation=ANY Nobody'])
      expect(await heddle(...to('channel', 'update', '--set', change, '--yes'))).toMatchObject({
        status: 1,
        err: expect.stringContaining('CONFIG_UPDATE_LOCKS_OUT'),
      })
    const users = join(folder, 'data/organizations/peerOrganizations/org2/users')
    await rename(users, `${users}.elsewhere`)
    const change = ['--set', 'Orderer/BatchTimeout=timeout:740ms', '--dry-run', '--json']
    const signed = await heddle(...to('channel', 'update', ...change))
    const named = await heddle(...to('channel', 'update', ...change, '--signed-by', 'Org2'))
    await rename(`${users}.elsewhere`, users)
    expect(json(signed)).toMatchObject({ signedBy: ['Org1MSP', 'OrdererMSP'] })
    expect(json(named)).toMatchObject({ error: { code: 'COMMAND_NO_IDENTITY' } })
  })

  it('collects the signatures of several organizations through a file', async () => {
    const change = ['--set', 'Application/Endorsement=ALL Endorsement', '--signed-by', 'Org1']
    const file = join(folder, 'signed.yaml')
    expect(json(await heddle(...to('channel', 'update', ...change, '--output', file, '--json')))).toMatchObject({
      event: 'signed',
      signedBy: ['Org1MSP'],
    })
    const sent = await heddle(...to('channel', 'update', '--file', file, '--signed-by', 'Org2', '--yes', '--json'))
    expect(json(sent)).toMatchObject({ event: 'updated', signedBy: ['Org1MSP', 'Org2MSP'] })
  })

  it('reports the right block for each of two concurrent updates', async () => {
    const changes = ['Orderer/BatchTimeout=timeout:730ms', 'Orderer/BatchSize=maxMessageCount:90']
    const updated = await Promise.all(
      changes.map((change) => heddle(...to('channel', 'update', '--set', change, '--yes', '--json'))),
    )
    expect(new Set(updated.map((each) => json(each).blockNumber)).size).toBe(2)
  })

  it('deploys a chaincode through the lifecycle: package, install, approve, readiness, commit', async () => {
    const source = join(folder, 'counter')
    await mkdir(join(source, 'lib'), { recursive: true })
    await mkdir(join(source, 'node_modules'))
    await writeFile(join(source, 'package.json'), JSON.stringify({ name: 'counter', version: '1.2.3', main: 'lib/index.mjs' }))
    await writeFile(join(source, 'lib/index.mjs'), CHAINCODE)
    await writeFile(join(source, 'node_modules/left-out.js'), 'never packaged')
    const file = join(folder, 'counter.tar.gz')
    const packaged = json(await heddle('chaincode', 'package', source, '--output', file, '--json'))
    expect(packaged).toMatchObject({ label: 'counter_1.2.3', packageId: expect.stringMatching(/^counter_1\.2\.3:[0-9a-f]{64}$/) })
    expect(await heddle('chaincode', 'package', source, '--output', file)).toMatchObject({
      status: 1,
      err: expect.stringMatching(/COMMAND_FILE_EXISTS[\s\S]*--force/),
    })
    const { packageId } = packaged as { packageId: string }
    for (const organization of ['Org1', 'Org2']) {
      const installed = json(await heddle(...to('chaincode', 'install', file, '--organization', organization, '--json')))
      expect(installed).toMatchObject({ packageId })
    }
    expect(json(await heddle(...to('chaincode', 'query', 'installed', '--json')))).toMatchObject({
      installed: expect.arrayContaining([expect.objectContaining({ packageId, label: 'counter_1.2.3' })]),
    })
    const approve = (organization: string) =>
      heddle(...to('chaincode', 'approve', 'counter', '--package-id', packageId, '--organization', organization, '--json'))
    expect(json(await approve('Org1'))).toMatchObject({ event: 'approved', name: 'counter', sequence: 1, version: '1.0' })
    expect(json(await heddle(...to('chaincode', 'readiness', 'counter', '--json')))).toMatchObject({
      organizations: [
        { organization: 'Org1MSP', approves: true },
        { organization: 'Org2MSP', approves: false },
      ],
    })
    expect(json(await approve('Org2'))).toMatchObject({ organization: 'Org2MSP' })
    expect(json(await heddle(...to('chaincode', 'commit', 'counter', '--json')))).toMatchObject({
      event: 'committed',
      sequence: 1,
    })
    expect(json(await heddle(...to('chaincode', 'query', 'committed', 'counter', '--json')))).toEqual({
      committed: [
        { name: 'counter', sequence: 1, version: '1.0', endorsement: '/Channel/Application/Endorsement', initRequired: false },
      ],
    })
    expect(json(await heddle(...to('submit', 'counter', 'put', 'k', 'v', '--json')))).toMatchObject({ status: 'VALID' })
    const collections = join(folder, 'collections_config.json')
    await writeFile(collections, JSON.stringify([{ name: 'prices', policy: "OR('Org1MSP.member')" }]))
    const upgrade = ['counter', '--collections-config', collections, '--json']
    for (const organization of ['Org1', 'Org2'])
      expect(
        json(await heddle(...to('chaincode', 'approve', ...upgrade, '--package-id', packageId, '--organization', organization))),
      ).toMatchObject({ sequence: 2 })
    expect(json(await heddle(...to('chaincode', 'commit', ...upgrade)))).toMatchObject({ sequence: 2, collections: ['prices'] })
    expect((await heddle(...to('chaincode', 'query', 'collections'))).out).toMatch(
      /collection: prices\n +policy: .*Org1MSP.member[\s\S]+memberOnlyRead: true\n +memberOnlyWrite: true/,
    )
    expect(await heddle(...to('chaincode', 'install', config))).toMatchObject({
      status: 1,
      err: expect.stringContaining('COMMAND_BAD_PACKAGE'),
    })
  })

  it('says how to agree with an approval that leaves a new collection open', async () => {
    const [unnamed, open] = [join(folder, 'unnamed.json'), join(folder, 'open.json')]
    const prices = { name: 'prices', policy: "OR('Org1MSP.member')" }
    await writeFile(unnamed, JSON.stringify([prices]))
    // This is what Fabric's `peer` approves for the first file.
    await writeFile(open, JSON.stringify([{ ...prices, memberOnlyRead: false, memberOnlyWrite: false }]))
    const run = (step: string, collections: string, ...args: string[]) =>
      heddle(...to('chaincode', step, 'deals', '--collections-config', collections, ...args))
    const advice = expect.stringMatching(/Org2MSP approved other collections.*Write both fields/)

    expect(await run('approve', open, '--organization', 'Org2')).toMatchObject({ status: 0, err: '' })
    expect(await run('commit', unnamed)).toMatchObject({ status: 1, err: advice })
    expect(await run('approve', unnamed)).toMatchObject({ status: 0, err: '' })
    expect(await run('readiness', unnamed)).toMatchObject({
      out: expect.stringMatching(/Org2MSP +not approved +differs in Collections/),
      err: advice,
    })
    expect(await run('approve', open)).toMatchObject({ status: 0, err: '' })
    expect(await run('commit', open)).toMatchObject({ status: 0, err: '' })
    expect((await run('readiness', unnamed)).err).toContain('was committed without memberOnlyRead and memberOnlyWrite')
  })

  it('refuses to approve a typed contract that drops a table, unless the loss is accepted', async () => {
    const install = async (version: string, tables: string) => {
      const [source, file] = [join(folder, `lots-${version}`), join(folder, `lots-${version}.tar.gz`)]
      await cp(join(root, 'packages/contract/dist'), join(source, 'contract'), { recursive: true })
      await writeFile(join(source, 'package.json'), JSON.stringify({ name: 'lots', version, type: 'module' }))
      await writeFile(
        join(source, 'index.js'),
        `import { defineContract } from './contract/index.js'
        const jsonSchema = { input: () => ({ type: 'object' }), output: () => ({ type: 'object' }) }
        const value = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }), jsonSchema } }
        export default defineContract({ name: 'lots', tables: ${tables}, functions: {} })`,
      )
      await heddle('chaincode', 'package', source, '--output', file)
      const { packageId } = json(await heddle(...to('chaincode', 'install', file, '--json')))
      return (...options: string[]) =>
        heddle(...to('chaincode', 'approve', 'lots', '--package-id', String(packageId), ...options))
    }
    await (await install('1.0.0', "{ lots: { key: ['id'], value } }"))()
    await heddle(...to('chaincode', 'approve', 'lots', '--organization', 'Org2'))
    expect(await heddle(...to('chaincode', 'commit', 'lots'))).toMatchObject({ status: 0 })

    const approve = await install('2.0.0', '{}')
    expect(await approve()).toMatchObject({ status: 1, err: expect.stringMatching(/table lots.*--accept-data-loss/s) })
    expect(await approve('--accept-data-loss')).toMatchObject({ status: 0, err: expect.stringContaining('table lots') })
  })

  it('upgrades only the settings that its options name, and reports them', async () => {
    const upgrade = async (...options: string[]) => {
      for (const organization of ['Org1', 'Org2'])
        await heddle(...to('chaincode', 'approve', 'counter', ...options, '--organization', organization))
      return heddle(...to('chaincode', 'commit', 'counter', ...options))
    }
    const approved = async () =>
      (
        json(await heddle(...to('chaincode', 'query', 'approved', 'counter', '--json'))).approved as { sequence: number }[]
      ).toSorted((a, b) => b.sequence - a.sequence)[0]
    const before = await approved()
    const endorsement = "AND('Org1MSP.peer', 'Org2MSP.peer')"
    await upgrade('--endorsement', endorsement, '--init-required')
    expect(json(await upgrade('--chaincode-version', '2.0', '--json'))).toMatchObject({
      changes: [{ setting: 'version', from: '1.0', to: '2.0', weakens: false }],
    })
    expect(await approved()).toEqual({ ...before, sequence: 4, version: '2.0', endorsement, initRequired: true })
    expect((await upgrade('--no-init-required')).out).toContain('initRequired: true -> false (weakens a protection)')
  })

  it('measures throughput and latency', async () => {
    const measured = json(await heddle(...to('bench', 'store', 'put', 'b-{run}-{n}', 'v', '--transactions', '20', '--json')))
    expect(measured).toMatchObject({
      kind: 'submit',
      transactions: 20,
      outcomes: { VALID: 20 },
      milliseconds: { p50: expect.any(Number) },
    })
    const { milliseconds, perSecond, seconds } = measured as {
      milliseconds: { p50: number; p99: number }
      perSecond: number
      seconds: number
    }
    expect(milliseconds.p99).toBeGreaterThanOrEqual(milliseconds.p50)
    expect(perSecond * seconds).toBeCloseTo(20, 0)
    expect(json(await heddle(...to('bench', 'store', 'get', 'a', '--query', '--transactions', '20', '--json')))).toMatchObject({
      kind: 'query',
      transactions: 20,
    })
    expect(await heddle(...to('bench', 'store', 'get', 'nothing', '--query'))).toMatchObject({
      status: 1,
      err: expect.stringContaining('there is no nothing'),
    })
    expect(await heddle(...to('bench', 'store', 'get', 'a', '--seconds', '-1'))).toMatchObject({ status: 2 })
  })

  it('serves CA commands on the folder that it has locked', async () => {
    expect(await heddle(...to('ca', 'list'))).toMatchObject({ status: 0, out: expect.stringContaining('peer0.org1') })
  })

  it('stops on a signal, leaving ledgers that verify offline and no listeners', async () => {
    const ended = new Promise((resolve) => up.on('exit', resolve))
    up.kill('SIGTERM')
    expect(await ended).toBe(0)
    const verified = await heddle('verify', join(folder, 'data', 'nodes', 'peer0.org1'), '--json')
    expect(verified.status).toBe(0)
    expect(json(verified)).toMatchObject({ verified: true })
    expect(await heddle(...to('query', 'store', 'get', 'a'))).toMatchObject({
      status: 3,
      err: expect.stringContaining('COMMAND_UNREACHABLE'),
    })
  })
})

it('keeps nodes without addresses running until a signal', async () => {
  const own = await mkdtemp(join(tmpdir(), 'heddle-up-'))
  onTestFinished(() => rm(own, { recursive: true }))
  const file = join(own, 'network.yaml')
  await writeFile(file, `organizations: [Org1]\nordering: ${moduleOf('@heddle/consensus-solo')}\nstorage: memory\n`)
  const child = spawn(process.execPath, [program, 'up', '--config', file, '--json'], { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = new Promise((resolve) => child.on('exit', resolve))
  for await (const line of createInterface({ input: child.stdout })) if (line.includes('"ready"')) break
  // Waits as long as another command takes. A process with nothing to keep it alive would have exited by then.
  expect((await heddle('--version')).status).toBe(0)
  child.kill('SIGTERM')
  expect(await ended).toBe(0)
})

it('exits on the first signal while startup is waiting for a dependency', async () => {
  const own = await mkdtemp(join(tmpdir(), 'heddle-up-'))
  onTestFinished(() => rm(own, { recursive: true }))
  const file = join(own, 'network.yaml')
  const plugin = `ordering: { use: ${moduleOf('@heddle/consensus-kafka')}, options: { brokers: ['127.0.0.1:1'] } }`
  await writeFile(file, `organizations: [Org1]\n${plugin}\nstorage: memory\n`)
  const child = spawn(process.execPath, [program, 'up', '--config', file], { stdio: ['ignore', 'inherit', 'pipe'] })
  const ended = new Promise((resolve) => child.on('exit', resolve))
  for await (const line of createInterface({ input: child.stderr })) if (line.includes('the brokers are not ready')) break
  child.kill('SIGTERM')
  expect(await ended).toBe(130)
})
