import { readFileSync } from 'node:fs'
import { SerializedIdentity } from '@heddle/api/model'
import { afterAll, describe, expect, it } from 'vitest'
import { actionOf, rwsetOf, type TestPeer, testPeer } from '../../../core/test/support/endorse/endorsement.fixture.ts'
import { SystemClock } from '../../test/support/chaincode/worker/system-clock.fixture.ts'
import { testCertificate } from '../../test/support/shim/contract-api/certificate.fixture.ts'
import { WorkerRuntime } from '../runtimes/worker/worker-runtime.ts'

const url = new URL('../../test/support/shim/contract-api/asset-contract.fixture.cjs', import.meta.url).href
const creator = SerializedIdentity.encode({ mspid: 'Org1MSP', idBytes: Buffer.from(testCertificate) })
const text = (payload: Uint8Array | undefined): string => Buffer.from(payload ?? []).toString()

const runtime = new WorkerRuntime('Org1MSP', new SystemClock(), { memoryLimit: 256 })
afterAll(() => runtime.stop())

async function inlinePeer(): Promise<TestPeer> {
  const peer = testPeer()
  await peer.define('asset', { kind: 'module', url })
  return peer
}

async function workerPeer(): Promise<TestPeer> {
  const peer = testPeer({ runtime, clock: new SystemClock() })
  await peer.define('asset', { kind: 'module', url })
  return peer
}

describe.each([
  ['inline', inlinePeer],
  ['worker', workerPeer],
])('an unmodified fabric-contract-api contract (%s)', (_name, start) => {
  it('runs its transactions with stub, client identity and events', async () => {
    const peer = await start()
    const invoke = (...args: string[]) => peer.invoke({ chaincode: 'asset', args, creator })
    const created = await invoke('CreateAsset', 'a1', '7')
    expect(created.response?.status).toBe(200)
    expect(text(rwsetOf(created).asset?.writes[0]?.value)).toBe('{"id":"a1","value":"7","owner":"Org1MSP"}')
    expect(actionOf(created).events.length).toBeGreaterThan(0)
    peer.put('asset', { a1: '{"id":"a1"}' })
    expect(text((await invoke('ReadAsset', 'a1')).response?.payload)).toBe('{"id":"a1"}')
    expect(text((await invoke('AssetContract:AllAssets')).response?.payload)).toBe('["a1"]')
    expect(text((await invoke('other:Seconds')).response?.payload)).toBe('1700000000')
  })

  it('returns status 500 for an exception and for an unknown transaction name', async () => {
    const peer = await start()
    const failed = await peer.invoke({ chaincode: 'asset', args: ['ReadAsset', 'none'], creator })
    expect(failed.response).toMatchObject({ status: 500, message: 'asset none does not exist' })
    expect(failed.endorsement).toBeUndefined()
    expect((await peer.invoke({ chaincode: 'asset', args: ['NoSuch'], creator })).response?.status).toBe(500)
  })
})

it('two contracts in one process keep their own default, types and titles, however often each is loaded', async () => {
  const module = (name: string) => ({
    kind: 'module' as const,
    url: new URL(`../../test/support/shim/contract-api/decorated-${name}.fixture.cjs`, import.meta.url).href,
  })
  for (let round = 0; round < 2; round++) {
    const peer = testPeer()
    await Promise.all([peer.define('one', module('one')), peer.define('two', module('two'))])
    const invoke = (chaincode: string, size: unknown) =>
      peer.invoke({ chaincode, args: ['Put', JSON.stringify({ size })], creator })
    expect(text((await invoke('one', 'big')).response?.payload)).toBe('string')
    expect(text((await invoke('two', 7)).response?.payload)).toBe('number')
    // Each schema is enforced: a number in place of a string is rejected.
    expect((await invoke('one', 7)).response?.status).toBe(500)
  }
})

it('a package supplies its metadata and serializers', async () => {
  const peer = testPeer()
  await peer.define('packaged', {
    kind: 'module',
    url: new URL('../../test/support/shim/contract-api/packaged.fixture/index.js', import.meta.url).href,
  })
  const invoke = (...args: string[]) => peer.invoke({ chaincode: 'packaged', args, creator })
  // According to the metadata, this is the only transaction and its parameter is a number.
  expect(text((await invoke('Double', '21')).response?.payload)).toBe('{"doubled":42}!')
  expect((await invoke('Double', 'many')).response?.status).toBe(500)
  expect((await invoke('Untold')).response?.status).toBe(500)
})

it('loading a contract leaves no listeners on the process that swallow errors', async () => {
  const events = ['uncaughtException', 'unhandledRejection'] as const
  const before = events.map((event) => process.listenerCount(event))
  await inlinePeer()
  expect(events.map((event) => process.listenerCount(event))).toEqual(before)
})

it('a chaincode without contracts never imports fabric-shim', () => {
  for (const file of ['../shim/chaincode-stub.ts', '../runtimes/inline/inline-runtime.ts', '../runtimes/worker/worker.ts']) {
    expect(readFileSync(new URL(file, import.meta.url), 'utf8')).not.toMatch(
      /from '(fabric-shim|fabric-contract-api)|contract-chaincode/,
    )
  }
})
