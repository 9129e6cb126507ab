import assert from 'node:assert/strict'
import { needs, type Rules } from '../test-api.ts'
import { FakeLedger, FakeLedgerError } from './fake-ledger.ts'
import type { Harness } from './harness.ts'

const text = (bytes: Uint8Array | undefined): string => new TextDecoder().decode(bytes)
const LETTERS = { a1: '1', a2: '2', b1: '3', b2: '4', c1: '5', c2: '6', d1: '7' }

/** Runs a test on a synchronous ledger and on an asynchronous one. */
function onBothLedgers(body: (harness: Harness, ledger: FakeLedger) => Promise<void>): (harness: Harness) => Promise<void> {
  return async (harness) => {
    for (const slow of [false, true]) await body(harness, new FakeLedger(LETTERS, slow))
  }
}

/** Tests that stub calls reach the ledger, and that results and errors come back. */
export const ledgerTests: Rules<Harness> = {
  'passes reads and writes to the ledger with their exact bytes': onBothLedgers(async (harness, ledger) => {
    const specimen = await harness.load()
    assert.equal(text((await harness.invoke(specimen, ['get', 'a1'], ledger)).payload), '1')
    assert.equal((await harness.invoke(specimen, ['get', 'absent'], ledger)).payload.length, 0)
    assert.deepEqual(JSON.parse(text((await harness.invoke(specimen, ['many', 'a2', 'absent', 'b1'], ledger)).payload)), [
      '2',
      '',
      '3',
    ])
    await harness.invoke(specimen, ['put', 'é\u{10FFFF}', 'grüße'], ledger)
    assert.equal(text(ledger.state.get('é\u{10FFFF}')), 'grüße')
    await harness.invoke(specimen, ['del', 'a1'], ledger)
    assert.equal(ledger.state.has('a1'), false)
  }),

  'passes on a value of exactly maxValueBytes, and gives a called chaincode the error of a write': async (harness) => {
    const specimen = await harness.load()
    const ledger = new FakeLedger()
    await harness.invoke(specimen, ['put', 'key', 'value'], ledger, { maxValueBytes: 5 })
    assert.equal(text(ledger.state.get('key')), 'value')
    ledger.putState = () => {
      throw new FakeLedgerError('CHAINCODE_PAGED_QUERY_AND_WRITE', 'the caller has forbidden writes')
    }
    const { payload } = await harness.invoke(specimen, ['tryPut'], ledger, { isCalled: true })
    assert.equal(text(payload), 'caught')
  },

  'the hints isEvaluated and isTraced do not change a result': async (harness) => {
    const specimen = await harness.load()
    for (const hint of [{ isEvaluated: true }, { isTraced: true }])
      assert.equal(text((await harness.invoke(specimen, ['get', 'a1'], new FakeLedger(LETTERS), hint)).payload), '1')
  },

  'copies a value when it is written': needs('javascript', async (harness) => {
    const ledger = new FakeLedger()
    await harness.invoke(await harness.load(), ['putBytes'], ledger)
    assert.deepEqual([...ledger.state.get('bytes')!], new Array(8).fill(1))
  }),

  'delivers an unawaited write before the response': needs(
    'javascript',
    onBothLedgers(async (harness, ledger) => {
      await harness.invoke(await harness.load(), ['putWithoutWaiting', 'k', 'v'], ledger)
      assert.equal(text(ledger.state.get('k')), 'v')
    }),
  ),

  'passes key policies, private data hashes, chaincode calls and events through': onBothLedgers(async (harness, ledger) => {
    const specimen = await harness.load()
    assert.equal(text((await harness.invoke(specimen, ['policy', 'a1', 'AND'], ledger)).payload), 'AND')
    assert.equal((await harness.invoke(specimen, ['hash', 'secrets', 'a1'], ledger)).payload.length, 32)
    const called = await harness.invoke(specimen, ['call', 'other', 'elsewhere', 'x', 'y'], ledger)
    assert.deepEqual(JSON.parse(text(called.payload)), [201, 'called', 'x+y'])
    await harness.invoke(specimen, ['event', 'issued'], ledger)
    assert.deepEqual(
      ledger.events.map(([name, payload]) => [name, [...payload]]),
      [['issued', [1, 2]]],
    )
    assert.ok(ledger.calls.includes('getPrivateDataHash secrets a1'))
    assert.ok(ledger.calls.includes('invokeChaincode other x,y elsewhere'))
  }),

  // Endorsers with different runtimes must agree. Unlike state values, these are plain bytes in Fabric's shim.
  'gives the chaincode a key policy as a Uint8Array that is no Buffer': needs(
    'javascript',
    onBothLedgers(async (harness, ledger) => {
      const specimen = await harness.load()
      await harness.invoke(specimen, ['policy', 'a1', 'AND'], ledger)
      assert.equal(text((await harness.invoke(specimen, ['policyAsText', 'a1'], ledger)).payload), '65,78,68')
    }),
  ),

  'passes private reads, writes and queries to their collection': onBothLedgers(async (harness, ledger) => {
    const specimen = await harness.load()
    const secrets = new FakeLedger({ a1: 'p', a2: 'q', b1: 'r', b2: 's', c1: 't' })
    ledger.collections.set('secrets', secrets)
    assert.equal(text((await harness.invoke(specimen, ['privateKeys', 'secrets'], ledger)).payload), 'A')
    assert.ok(ledger.calls.includes('purgePrivateData secrets b1'))
    const { payload } = await harness.invoke(specimen, ['privateRange', 'secrets', '', ''], ledger)
    assert.deepEqual(JSON.parse(text(payload)), ['a1=p', 'b2=s', 'c1=t', 'new=p'])
    await harness.invoke(specimen, ['privateQuery', 'secrets', '{}'], ledger)
    assert.equal(secrets.calls.at(-1), 'getQueryResult {}')
    assert.deepEqual([...ledger.state.keys(), ...ledger.metadata.keys()], Object.keys(LETTERS))
  }),

  'lets the chaincode catch a denied private write': onBothLedgers(async (harness, ledger) => {
    const { payload } = await harness.invoke(await harness.load(), ['privateRefused', 'theirs'], ledger)
    assert.match(text(payload), /^caught: .*no access to theirs/)
  }),

  'delivers a ledger error to the chaincode with its code': onBothLedgers(async (harness, ledger) => {
    const { payload } = await harness.invoke(await harness.load(), ['refused', 'refused key'], ledger)
    assert.deepEqual(JSON.parse(text(payload)), ['CHAINCODE_BAD_KEY', 'refused key is not a valid key', true])
  }),

  'turns an uncaught ledger error into a response with status 500': onBothLedgers(async (harness, ledger) => {
    const { status, message } = await harness.invoke(await harness.load(), ['passOn', 'refused key'], ledger)
    assert.equal(status, 500)
    assert.match(message, /refused key is not a valid key/)
  }),

  'reads a range to its end through the cursor': onBothLedgers(async (harness, ledger) => {
    const { payload } = await harness.invoke(await harness.load(), ['range', 'a1', 'c2'], ledger)
    assert.deepEqual(JSON.parse(text(payload)), ['a1=1', 'a2=2', 'b1=3', 'b2=4', 'c1=5'])
    assert.equal(ledger.open.size, 0)
  }),

  'closes the ledger cursor of a query that is closed early': onBothLedgers(async (harness, ledger) => {
    const { payload } = await harness.invoke(await harness.load(), ['rangeStart', 'a1', '', '1'], ledger)
    assert.deepEqual(JSON.parse(text(payload)), ['a1=1'])
    assert.equal(ledger.open.size, 0)
    assert.ok(ledger.calls.some((call) => call.startsWith('queryClose')))
  }),

  'keeps two queries of one invocation separate': onBothLedgers(async (harness, ledger) => {
    const { payload } = await harness.invoke(await harness.load(), ['twoRanges'], ledger)
    assert.deepEqual(JSON.parse(text(payload)), ['a1', 'c1', 'a2', 'c2'])
  }),

  'returns pages with their bookmarks': onBothLedgers(async (harness, ledger) => {
    const specimen = await harness.load()
    const page = async (bookmark: string): Promise<unknown> =>
      JSON.parse(text((await harness.invoke(specimen, ['page', 'a1', 'c1', '3', bookmark], ledger)).payload))
    assert.deepEqual(await page(''), [['a1=1', 'a2=2', 'b1=3'], { fetchedRecordsCount: 3, bookmark: 'b2' }])
    assert.deepEqual(await page('b2'), [['b2=4'], { fetchedRecordsCount: 1, bookmark: '' }])
  }),

  "returns history in the ledger's order": onBothLedgers(async (harness, ledger) => {
    const { payload } = await harness.invoke(await harness.load(), ['history', 'a1'], ledger)
    assert.deepEqual(JSON.parse(text(payload)), ['tx2=new', 'tx1=old'])
  }),

  'raises a rejected query as an error in the chaincode': onBothLedgers(async (harness, ledger) => {
    const { status, message } = await harness.invoke(await harness.load(), ['query', '{}'], ledger)
    assert.equal(status, 500)
    assert.match(message, /no rich queries/)
  }),

  'concurrent invocations each see their own transaction and ledger': async (harness) => {
    const specimen = await harness.load()
    const count = 24
    let arrived = 0
    let open = (): void => {}
    const all = new Promise<void>((resolve) => {
      open = resolve
    })
    // Every invocation blocks in the ledger until all have arrived, so they cannot run serially.
    const ledgers = Array.from({ length: count }, (_, i) => {
      const ledger = new FakeLedger({ k: `value ${i}` }, i % 2 === 1)
      ledger.onGet = (key) => {
        if (key !== 'gate') return undefined
        if (++arrived === count) open()
        return all
      }
      return ledger
    })
    const responses = await Promise.all(
      ledgers.map((ledger, i) => harness.invoke(specimen, ['interleaved', 'k'], ledger, { txId: `tx${i}` })),
    )
    for (const [i, { payload }] of responses.entries()) {
      assert.equal(text(payload), `tx${i} value ${i}`)
      assert.equal(text(ledgers[i]!.state.get('k 1')), `tx${i}`)
      assert.equal(text(ledgers[i]!.state.get('k 2')), `tx${i}`)
      assert.equal(ledgers[i]!.state.size, 3)
    }
  },
}
