import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@heddle/testkit'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { LevelStateDB } from '../../storage/src/state-db/level/level-state-db.ts'
import { run } from '../src/program.ts'

const CODE = `export default async (stub) => {
  const { fcn, params: [key, value] } = stub.getFunctionAndParameters()
  if (fcn === 'put') return stub.putState(key, value)
  if (fcn === 'delete') return stub.deleteState(key)
  for (let n = 0; n < 1200; n++) await stub.putState('car' + n, JSON.stringify({ n }))
  await stub.putState(stub.createCompositeKey('color~id', ['blue', 'car7']), Uint8Array.of(0xff, 0))
  await stub.putState('note', '\\x1b[2J')
}`

let folder: string
let network: ChildProcess

/** Runs a command in this process. */
async function heddle(...args: string[]) {
  const printed: Uint8Array[] = []
  const json: Record<string, unknown>[] = []
  const logged: string[] = []
  const returned = await run(args, {
    print: (text) => void printed.push(Buffer.from(text)),
    json: (value) => void json.push(JSON.parse(JSON.stringify(value))),
    log: (line) => void logged.push(line),
  })
  const status = returned || Number(process.exitCode ?? 0)
  process.exitCode = undefined
  return { status, bytes: Buffer.concat(printed), out: Buffer.concat(printed).toString(), json, log: logged.join('\n') }
}
const online = (...args: string[]) => heddle(...args, '--config', join(folder, 'network.yaml'))
const state = (...args: string[]) => online('state', ...args)

async function stop(): Promise<void> {
  if (network.exitCode === null && network.kill('SIGINT')) await once(network, 'exit')
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-state-'))
  const [port] = await freePorts(1)
  await writeFile(join(folder, 'cars.mjs'), CODE)
  await writeFile(
    join(folder, 'network.yaml'),
    `organizations: [{ name: Org1, clients: [reader] }]
ordering: ${JSON.stringify(fileURLToPath(import.meta.resolve('@heddle/consensus-solo')))}
chaincodes: { cars: { module: ./cars.mjs, indexes: [{ name: byNumber, fields: [n] }] } }
storage: { folder: ./data }
services: { peer0.org1: '127.0.0.1:${port}' }
`,
  )
  const program = fileURLToPath(new URL('../dist/main.js', import.meta.url))
  network = spawn(process.execPath, [program, 'up', '--json'], { cwd: folder, stdio: ['ignore', 'pipe', 'inherit'] })
  await once(createInterface({ input: network.stdout! }), 'line')
  for (const call of [['fill'], ['put', 'k', 'one'], ['delete', 'k'], ['put', 'k', 'two']])
    expect(await online('submit', 'cars', ...call)).toMatchObject({ status: 0 })
}, 180_000)

afterAll(async () => {
  await stop()
  await rm(folder, { recursive: true })
}, 60_000)

describe('heddle state', () => {
  it('gets a value byte for byte, or as JSON', async () => {
    expect((await state('get', 'cars', 'color~id', 'blue', 'car7')).bytes).toEqual(Buffer.of(0xff, 0))
    expect((await state('get', 'cars', 'k', '--json')).json).toEqual([
      { key: 'k', value: 'two', version: { blockNumber: expect.any(Number), txNumber: 0 } },
    ])
  })

  it('lists in pages, by prefix and by composite key', async () => {
    expect((await state('list', 'cars', 'car', '--limit', 'all', '--json')).json).toHaveLength(1200)
    const first = await state('list', 'cars', 'car119', '--limit', '9')
    const rest = await state('list', 'cars', 'car119', /--bookmark=\S+/.exec(first.log)![0], '--json')
    expect([rest.json.map(({ key }) => key), rest.log]).toEqual([['car1198', 'car1199'], ''])
    expect((await state('list', 'cars', 'color~id', 'blue')).out).toMatch(/^\[color~id blue car7] +block \d+ +0xff00\n$/)
    expect((await state('list', 'cars', 'color~id')).log).toContain('add --composite')
    expect((await state('list', 'cars', 'note')).out).toContain('\\x1b[2J')
  })

  it('runs and explains a query', async () => {
    const query = '{"selector": {"n": {"$gt": 5}}, "sort": [{"n": "desc"}]}'
    await vi.waitFor(async () => {
      const { json, log } = await state('query', 'cars', query, '--limit', '2', '--explain', '--json')
      expect(json.map(({ key }) => key)).toEqual(['car1199', 'car1198'])
      expect(log).toContain('index: byNumber; values examined: 2')
    }, 60_000)
    expect((await state('query', 'cars', query, '--limit', 'all', '--json')).json).toHaveLength(1194)
  })

  it('shows the history of a key in both directions', async () => {
    expect((await state('history', 'cars', 'k', '--oldest-first', '--limit', '1', '--json')).json).toMatchObject([
      { value: 'one' },
    ])
    const first = await state('history', 'cars', 'k', '--limit', '2', '--json')
    expect(first.json).toMatchObject([{ value: 'two' }, { isDelete: true }])
    expect((await state('history', 'cars', 'k', /--bookmark=\S+/.exec(first.log)![0])).out).toMatch(
      /^20\S+Z +[0-9a-f]{64} +one\n$/,
    )
  })

  it.each([
    [['get', 'cars', 'none'], 'cars has no key none'],
    [['list', 'carz'], 'has no chaincode carz'],
    [['query', 'cars', '{'], 'the query is not JSON'],
    [['list', 'cars', '--limit', '0'], 'expected a positive integer'],
    [['list', 'cars', '--as', 'reader'], 'admin of Org1MSP is not met'],
  ])('fails for %j', async (args, message) => {
    const { status, log } = await state(...args)
    expect([status > 0, log]).toEqual([true, expect.stringContaining(message)])
  })
})

describe('heddle verify', () => {
  const ledger = () => join(folder, 'data/nodes/peer0.org1/ledgers/main')

  /** Verifies a copy of the stopped peer's ledger whose state was changed. */
  async function verifyAfter(change: (state: string) => Promise<void>) {
    await stop()
    const copy = await mkdtemp(join(folder, 'copy-'))
    await cp(ledger(), copy, { recursive: true })
    await change(join(copy, 'state'))
    return (await heddle('verify', copy, '--json')).json[0]
  }

  it('compares the state of a running peer', async () => {
    expect(await heddle('verify', ledger())).toMatchObject({ status: 0, out: expect.stringContaining('stored state   equal') })
  })

  it('finds a flipped bit', async () => {
    const report = await verifyAfter(async (path) => {
      const table = join(path, (await readdir(path)).find((name) => name.endsWith('.ldb'))!)
      const bytes = await readFile(table)
      bytes[100]! ^= 8
      await writeFile(table, bytes)
    })
    expect(report).toMatchObject({ verified: false, flagsEqual: true, stateEqual: false, firstDifference: { what: 'state' } })
  })

  it('finds changed, missing and added values whose checksums are right', async () => {
    const report = await verifyAfter(async (path) => {
      const db = new LevelStateDB(path)
      await db.open()
      const { version } = db.get('cars', 'car0')!
      const write = (key: string, value?: Uint8Array) => ({ namespace: 'cars', key, value, metadata: undefined, version })
      const writes = [write('car0', Buffer.from('{"n":9}')), write('car1'), write('zebra', Buffer.from('1'))]
      await db.commit(writes, { ...db.savePoint()!, txNumber: 1 })
      await db.close()
    })
    const firstDifference = { what: 'state', expected: expect.stringContaining('key "car0" of "cars"') }
    expect(report).toMatchObject({ verified: false, stateEqual: false, differences: 3, firstDifference })
  })

  it('says so if there is no state', async () => {
    expect(await verifyAfter((path) => rm(path, { recursive: true }))).toMatchObject({ verified: true, stateEqual: null })
  })
})
