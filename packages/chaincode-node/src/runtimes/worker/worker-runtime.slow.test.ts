// @module-tag extended

import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { setFlagsFromString } from 'node:v8'
import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
import { defaultSimulationLimits } from '@heddle/api/internal/endorsement/limits'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { standardError } from '@heddle/api/internal/environment/log-stream'
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { rwsetOf, type TestPeer, testPeer } from '../../../../core/test/support/endorse/endorsement.fixture.ts'
import { SystemClock } from '../../../test/support/chaincode/worker/system-clock.fixture.ts'
import { processes } from '../process/process-runtime.ts'
import type { IsolateKind } from './isolate.ts'
import { PooledRuntime } from './pooled-runtime.ts'
import { THREADS } from './thread-isolate.ts'

const KINDS = [THREADS, processes({ node: { configuration: undefined, folder: undefined }, env: {} })]

const USE_BUILD = ['--import', new URL('../../../../sdk/test/support/use-built-sources.ts', import.meta.url).href]

const hostile = (name?: string): ChaincodeSource => ({
  kind: 'module',
  url: new URL('../../../test/support/chaincode/worker/hostile-chaincode.fixture.ts', import.meta.url).href,
  ...(name === undefined ? {} : { export: name }),
})

/** Resolves when `collectsSlowly` has announced its collection. A thread's output would wait for that to end. */
async function collectionStarted(kind: IsolateKind): Promise<void> {
  if (kind === THREADS) {
    const channel = new BroadcastChannel('gc')
    await once(channel, 'message')
    return channel.close()
  }
  const { promise, resolve } = Promise.withResolvers<void>()
  using _ = vi.spyOn(standardError, 'write').mockImplementation(() => resolve())
  await promise
}

const text = (payload: Uint8Array | undefined): string => Buffer.from(payload ?? []).toString()

describe.each(KINDS)('chaincode in a $name', (kind) => {
  const runtime = new PooledRuntime(kind, 'Org1MSP', new SystemClock(), { memoryLimit: 64, grace: 50 })
  let peer: TestPeer

  beforeAll(async () => {
    // Threads run in real time. The timeout is long enough for the slowest machine, since it is not under test here.
    peer = testPeer({ runtime, clock: new SystemClock(), timeLimit: 20_000 })
    await peer.define('cc', hostile())
    peer.put('cc', { a: '1', b: '2' })
  })
  afterAll(() => runtime.stop())

  const invoke = (...args: string[]) => peer.invoke({ args })

  it('reads, writes and sets events as on any other runtime', async () => {
    const response = await invoke('rmw', 'a', '7')
    expect(text(response.response?.payload)).toBe('1')
    expect(rwsetOf(response).cc).toMatchObject({ reads: [{ key: 'a' }], writes: [{ key: 'a', value: Uint8Array.of(55) }] })
  })

  it('produces the same bytes as the inline runtime', async () => {
    const inline = testPeer()
    await inline.define('cc', hostile())
    inline.put('cc', { a: '1', b: '2' })
    const refusals = ['', 'page', 'refused page', 'page of another', 'page of the caller'].map((before) => ['refusals', before])
    for (const args of [['rmw', 'a', '7'], ['sum', 'a', 'b'], ['count', '', ''], ['put', 'c', '1'], ...refusals]) {
      const nonce = Buffer.from(args.join())
      const [one, other] = await Promise.all([peer.invoke({ args, nonce }), inline.invoke({ args, nonce })])
      expect(Buffer.from(one.payload).toString('hex')).toBe(Buffer.from(other.payload).toString('hex'))
    }
  })

  it('leaves the chaincode the large arrays that it has written and returned', async () => {
    for (let i = 0; i < 2; i++) {
      const response = await invoke('reusesArray')
      const arrays = [response.response!.payload, ...rwsetOf(response).cc!.writes.map(({ value }) => value)]
      expect(arrays.map((each) => each[(1 << 20) - 1])).toEqual([7, 7, 7])
    }
  })

  it('replies to concurrent reads in one message', async () => {
    expect(text((await invoke('sum', 'a', 'b', 'a')).response?.payload)).toBe('4')
  })

  it('turns exceptions and rejections into a response with status 500', async () => {
    expect((await invoke('throws')).response).toMatchObject({ status: 500, message: 'no' })
    expect((await invoke('rejects')).response).toMatchObject({ status: 500, message: 'not now' })
    expect((await invoke('badKey')).response?.status).toBe(500)
  })

  it('lets chaincode catch a write after a paged query', async () => {
    expect(text((await invoke('pagedThenWrite')).response?.payload)).toBe('CHAINCODE_PAGED_QUERY_AND_WRITE')
  })

  it('fails an invocation that exceeds the write limit', async () => {
    const size = String(defaultSimulationLimits.maxValueBytes)
    await expect(invoke('tooLarge', size)).rejects.toMatchObject({ code: 'CHAINCODE_RESULTS_TOO_LARGE' })
  })

  it('survives process.exit and restarts the chaincode', async () => {
    await expect(invoke('exits')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED', data: { exitCode: 3 } })
    await expect(invoke('exitsAfterRead', 'a')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED', data: { exitCode: 4 } })
    expect(text((await invoke('get', 'a')).response?.payload)).toBe('1')
  })

  it('survives an error thrown outside an invocation', async () => {
    await expect(invoke('strays')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED', message: expect.stringContaining('stray') })
    expect(text((await invoke('get', 'a')).response?.payload)).toBe('1')
  })

  it('blames an exit on its invocation, and tells the others to retry', async () => {
    const bystander = invoke('hangs').catch((error: unknown) => error)
    await invoke('get', 'a')
    await expect(invoke('strays')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED' })
    await expect(invoke('exitsAfterRead', 'a')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED', data: { exitCode: 4 } })
    expect(await bystander).toMatchObject({ code: 'CHAINCODE_INTERRUPTED', duty: 'retry' })
  })

  it('retries unstarted invocations on another thread after a crash, and runs none twice', async () => {
    const exiting = invoke('exits')
    const behind = invoke('get', 'a')
    await expect(exiting).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED', data: { exitCode: 3 } })
    expect(text((await behind).response?.payload)).toBe('1')
  })

  it('survives a chaincode that runs out of memory', async () => {
    await expect(invoke('eats')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED' })
    await expect(invoke('eatsBuffers')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED' })
    expect(text((await invoke('get', 'a')).response?.payload)).toBe('1')
  })

  it('terminates a thread in which short invocations leak memory', async () => {
    // The invocation in flight when the leak is detected fails; the next one runs on a new thread.
    const leak = () =>
      invoke('leaks').then(
        ({ response }) => Number(text(response?.payload)),
        () => 0,
      )
    let calls = 0
    while (calls < 100 && (await leak()) === calls + 1) calls++
    expect(calls).toBeLessThan(100)
  })

  it('does not take the garbage of large reads for a leak', async () => {
    // The `heddle` command sets this flag, with which V8 lets far more buffers accumulate.
    setFlagsFromString('--external-memory-accounted-in-global-limit')
    onTestFinished(() => setFlagsFromString('--no-external-memory-accounted-in-global-limit'))
    // It applies to new threads.
    await expect(invoke('exits')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED' })
    peer.put('cc', { large: 'x'.repeat(1 << 20) })
    for (let i = 0; i < 60; i++) expect((await invoke('readsOften', 'large')).response?.status).toBe(200)
  })

  it('survives messages that chaincode forges', async () => {
    await expect(invoke('forges')).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED' })
    expect(text((await invoke('get', 'a')).response?.payload)).toBe('1')
  })

  it('advises compiling TypeScript that Node cannot run', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-typescript-'))
    const file = join(folder, 'contract.ts')
    await writeFile(file, 'const tag = (type: unknown) => type\n@tag\nexport default class { invoke() {} }\n')
    const loading = runtime.load('typed', { kind: 'module', url: pathToFileURL(file).href })
    await expect(loading).rejects.toMatchObject({ code: 'CHAINCODE_LOAD_FAILED', message: expect.stringContaining('compile it') })
    await rm(folder, { recursive: true })
  })

  it('rejects garbage, objects and modules without a chaincode with a typed error', async () => {
    await peer.define('garbage', hostile('garbage'))
    await expect(peer.invoke({ chaincode: 'garbage' })).rejects.toMatchObject({ code: 'CHAINCODE_BAD_RESPONSE' })
    await expect(runtime.load('x', hostile('notAChaincode'))).rejects.toMatchObject({ code: 'CHAINCODE_LOAD_FAILED' })
    await expect(runtime.load('x', hostile('absent'))).rejects.toMatchObject({ code: 'CHAINCODE_LOAD_FAILED' })
    await expect(runtime.load('x', { kind: 'object', value: {} })).rejects.toMatchObject({ code: 'CHAINCODE_LOAD_FAILED' })
    await expect(runtime.load('x', { kind: 'module', url: 'file:///nowhere.ts' })).rejects.toMatchObject({
      code: 'CHAINCODE_LOAD_FAILED',
    })
  })
})

describe('an idle worker', () => {
  it.each(KINDS)('keeps the program alive only until the output of its $name is printed', async ({ name }) => {
    const program = fileURLToPath(new URL('../../../test/support/chaincode/worker/left-running.fixture.ts', import.meta.url))
    // The timeout only guards against a process that never exits.
    const { stderr } = await promisify(execFile)(process.execPath, [...USE_BUILD, program, name], { timeout: 60_000 })
    expect(stderr).toBe('[cc Org1MSP] line 1\n[cc Org1MSP] line 2\n[cc Org1MSP] line 3\n')
  })

  it('also runs in a program passed on the command line', async () => {
    const program = `await import('${new URL('../../../test/support/chaincode/worker/left-running.fixture.ts', import.meta.url).href}')`
    const { stderr } = await promisify(execFile)(process.execPath, [...USE_BUILD, '--input-type=module', '-e', program], {
      timeout: 60_000,
    })
    expect(stderr).toContain('line 3')
  })

  it('keeps the process alive while it is being terminated, however long that takes', async () => {
    const program = fileURLToPath(new URL('../../../test/support/chaincode/worker/slow-exit.fixture.ts', import.meta.url))
    const { stdout } = await promisify(execFile)(process.execPath, [...USE_BUILD, program], { timeout: 60_000 })
    expect(stdout).toBe('stopped\n')
  })
})

describe.each(KINDS)('a $name whose invocation times out', (kind) => {
  const clock = new ManualClock()
  const runtime = new PooledRuntime(kind, 'Org1MSP', new SystemClock(), { grace: 50 })
  let peer: TestPeer

  beforeAll(async () => {
    peer = testPeer({ runtime, clock, timeLimit: 1_000 })
    await peer.define('cc', hostile())
    peer.put('cc', { a: '1' })
  })
  afterEach(() => clock.advance(5_000))
  afterAll(() => runtime.stop())

  it('abandons a chaincode that never settles, and keeps the thread', async () => {
    const first = text((await peer.invoke({ args: ['counts'] })).response?.payload)
    const hanging = peer.invoke({ args: ['hangs'] })
    // A response to a later invocation shows that the hanging one has started.
    await peer.invoke({ args: ['get', 'a'] })
    clock.advance(1_000)
    await expect(hanging).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT' })
    expect(Number(text((await peer.invoke({ args: ['counts'] })).response?.payload))).toBe(Number(first) + 1)
  })

  it('does not take a long garbage collection for an endless loop', async () => {
    const first = text((await peer.invoke({ args: ['counts'] })).response?.payload)
    const collecting = peer.invoke({ args: ['collectsSlowly'] })
    await collectionStarted(kind)
    clock.advance(1_000)
    await expect(collecting).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT' })
    expect(Number(text((await peer.invoke({ args: ['counts'] })).response?.payload))).toBe(Number(first) + 1)
  })

  it('terminates an endless loop, and retries unstarted invocations on another thread', async () => {
    const looping = peer.invoke({ args: ['loops'] })
    const expired = expect(looping).rejects.toMatchObject({ code: 'CHAINCODE_TIMEOUT' })
    // Each iteration of the host's event loop sends the invocations that were started in it.
    await setImmediate()
    clock.advance(500)
    const behind = peer.invoke({ args: ['get', 'a'] })
    await setImmediate()
    clock.advance(500)
    await expired
    expect(text((await behind).response?.payload)).toBe('1')
    expect(text((await peer.invoke({ args: ['counts'] })).response?.payload)).toBe('1')
  })
})
