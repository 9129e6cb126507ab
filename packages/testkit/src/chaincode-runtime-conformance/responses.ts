import assert from 'node:assert/strict'
import type { ChaincodeResponse, ChaincodeSource } from '@heddle/api/chaincode-runtime'
import { SerializedIdentity } from '@heddle/api/model'
import { hasCode } from '../has-code.ts'
import { needs, type Rules } from '../test-api.ts'
import { FakeLedger } from './fake-ledger.ts'
import type { Harness } from './harness.ts'

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes)

function assertSuccess(response: ChaincodeResponse, payload: string): void {
  assert.deepEqual([response.status, response.message, text(response.payload)], [200, '', payload])
}

async function assertUnloadable(harness: Harness, sources: readonly ChaincodeSource[]): Promise<void> {
  for (const source of sources)
    await assert.rejects(harness.settled(harness.runtime.load('bad', source), 'the rejection'), hasCode('CHAINCODE_LOAD_FAILED'))
  assertSuccess(await harness.invoke(await harness.load(), ['text']), 'grüße')
}

/** Tests the input that a chaincode receives, and how its return values and errors become responses. */
export const responseTests: Rules<Harness> = {
  'turns bytes, text and no result into success responses': async (harness) => {
    const specimen = await harness.load()
    assertSuccess(await harness.invoke(specimen, ['text']), 'grüße')
    assertSuccess(await harness.invoke(specimen, ['nothing']), '')
    const every = Uint8Array.from({ length: 256 }, (_, i) => i)
    const { status, payload } = await harness.invoke(specimen, ['bytes', every])
    assert.equal(status, 200)
    assert.deepEqual([...payload], [...every])
  },

  'passes a response object through unchanged': async (harness) => {
    const { status, message, payload } = await harness.invoke(await harness.load(), ['response'])
    assert.deepEqual([status, message, [...payload]], [404, 'no such letter', [1, 2, 3]])
  },

  'turns an exception into a response with status 500 and its message': async (harness) => {
    const specimen = await harness.load()
    const { status, message, payload } = await harness.invoke(specimen, ['throws'])
    assert.deepEqual([status, payload.length], [500, 0])
    assert.match(message, /no letter without a bank/)
    assert.equal((await harness.invoke(specimen, ['unknown function'])).status, 500)
    assertSuccess(await harness.invoke(specimen, ['text']), 'grüße')
  },

  'turns a throw or rejection of any value into status 500, and awaits a promise': needs('javascript', async (harness) => {
    const specimen = await harness.load()
    const { status, message, payload } = await harness.invoke(specimen, ['rejects'])
    assert.deepEqual([status, payload.length], [500, 0])
    assert.match(message, /no letter without a bank/)
    assert.match((await harness.invoke(specimen, ['throwsText'])).message, /a text/)
    for (const fn of ['throwsNothing', 'throwsTrap']) assert.equal((await harness.invoke(specimen, [fn])).status, 500, fn)
    assertSuccess(await harness.invoke(specimen, ['later']), 'later')
  }),

  'rejects an invalid return value with CHAINCODE_BAD_RESPONSE and keeps serving': needs('javascript', async (harness) => {
    const specimen = await harness.load()
    for (const fn of ['number', 'plainObject', 'statusNaN', 'statusText', 'payloadNumber', 'cyclic', 'uncloneable']) {
      await assert.rejects(harness.invoke(specimen, [fn]), hasCode('CHAINCODE_BAD_RESPONSE'), fn)
      assertSuccess(await harness.invoke(specimen, ['text']), 'grüße')
    }
  }),

  'returns a megabyte intact and rejects an oversized response with a coded error': async (harness) => {
    const specimen = await harness.load()
    const { payload } = await harness.invoke(specimen, ['large', `${1 << 20}`])
    assert.equal(payload.length, 1 << 20)
    assert.ok(payload.every((byte) => byte === 7))
    for (const args of [
      ['large', `${64 << 20}`],
      ['longMessage', `${16 << 20}`],
    ]) {
      const outcome = await harness.invoke(specimen, args).then(
        ({ payload, message }) => payload.length + message.length,
        (error: unknown) => hasCode('CHAINCODE_RESPONSE_TOO_LARGE', 'CHAINCODE_LIMIT_EXCEEDED')(error) && Number(args[1]),
      )
      assert.equal(outcome, Number(args[1]), 'the response was neither intact nor rejected')
    }
    assertSuccess(await harness.invoke(specimen, ['text']), 'grüße')
  },

  'passes the fields of the proposal to the chaincode': async (harness) => {
    const given = {
      txId: 'abcdef',
      channelId: 'finance',
      transient: new Map([['secret', Uint8Array.of(0, 255)]]),
      timestamp: { seconds: 1_900_000_000, nanos: 123_000_000 },
    }
    const { payload } = await harness.invoke(
      await harness.load(),
      ['facts', Uint8Array.of(0, 128, 255), ''],
      new FakeLedger(),
      given,
    )
    assert.deepEqual(JSON.parse(text(payload)), {
      txId: 'abcdef',
      channel: 'finance',
      args: [[...Buffer.from('facts')], [0, 128, 255], []],
      creator: ['Org1MSP', [1, 2, 3]],
      transient: [['secret', [0, 255]]],
      timestamp: [1_900_000_000, 123_000_000],
    })
  },

  'derives the binding of a proposal from its nonce and its creator': needs('javascript', async (harness) => {
    const specimen = await harness.load()
    const creator = SerializedIdentity.encode({ mspid: 'Org2MSP', idBytes: Uint8Array.of(4) })
    const bindings = new Set<string>()
    for (const given of [{}, { nonce: new Uint8Array(24).fill(2) }, { creator }])
      bindings.add(text((await harness.invoke(specimen, ['binding'], new FakeLedger(), given)).payload))
    assert.equal(bindings.size, 3, 'proposals with different nonces or creators have the same binding')
  }),

  'calls init for an invocation with isInit': async (harness) => {
    const specimen = await harness.load()
    assertSuccess(await harness.invoke(specimen, ['text'], new FakeLedger(), { isInit: true, txId: 'first' }), 'init first')
  },

  'creates a separate instance for each load': async (harness) => {
    const [one, other] = [await harness.load('one'), await harness.load('other')]
    assertSuccess(await harness.invoke(one, ['count']), '1')
    // A runtime may start every invocation from the state after loading.
    assert.match(text((await harness.invoke(one, ['count'])).payload), /^[12]$/)
    assertSuccess(await harness.invoke(other, ['count']), '1')
  },

  'rejects unloadable chaincode with CHAINCODE_LOAD_FAILED and keeps serving': (harness) =>
    assertUnloadable(harness, [{ kind: 'module', url: new URL('./no-such-module.mjs', import.meta.url).href }]),

  'rejects an export that is missing, is no chaincode or cannot be constructed with CHAINCODE_LOAD_FAILED': needs(
    'javascript',
    (harness) =>
      assertUnloadable(
        harness,
        ['noChaincode', 'Unbuildable', 'absent'].map((name) => harness.source(name)),
      ),
  ),
}
