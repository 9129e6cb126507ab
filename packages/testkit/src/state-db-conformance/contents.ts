import assert from 'node:assert/strict'
import type { StateDB } from '@heddle/api/state-db'
import { byUtf8, fingerprint, RandomData } from '../random-data.ts'
import type { Rules } from '../test-api.ts'
import { drain, type StateDbSubject, viewOf } from './subject.ts'

/** Keys that some server reserves, trims, or cannot put into a URL or a string literal. */
const RESERVED_KEYS = [
  ...['', '_', '_id', '_design/a', '_local/a', '_all_docs', '~version', '.', '..', '/', '%2F', '?a=b#c', ' ', 'a ', '\t\r\n'],
  ...["'; DROP TABLE state; --", '$1', '\\x00', '{"a",NULL}', 'NULL', '\u0000', '\uFFFE', '\uFFFF', '\u{10FFFF}'],
]

/** JSON that a server would reformat, round, or refuse to parse, and values that only look like JSON. */
const JSON_VALUES = [
  ...[
    '{ "b": 1,\n"a": 2 }',
    '{"a":1,"a":2}',
    '{"2":0,"1":0}',
    '{"":{"":[]}}',
    '{}',
    '\uFEFF{}',
    '{"a":',
    '[1]',
    '"a"',
    'null',
    '1.0',
  ],
  ...['1.10', '-0', '1e2', '12345678901234567890123', '1e308', '1e999999', '-1e999999', '5e-324', '1e-999999'].map(
    (n) => `{"n":${n}}`,
  ),
  ...['\\u0000', '\\ud800', '\\udc00\\ud800', '\\u0041\\/', '\uFFFF'].map((text) => `{"${text}":"${text}"}`),
  '{"_id":"other","_rev":"1-a","_deleted":true,"_attachments":{"a":1},"_other":1,"~version":1,"__proto__":1}',
  ...[400, 20_000].map((depth) => `${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}`),
  `{"a":[${new Array(30_000).fill('1e300')}]}`,
]

/** Writes, overwrites and deletes entries, and requires every kind of read to return exactly their bytes. */
async function holds(
  db: StateDB,
  namespace: string,
  entries: readonly (readonly [key: string, value: Uint8Array])[],
): Promise<void> {
  let blockNumber = (await db.savePoint())?.blockNumber ?? 0
  const commit = (written: (value: Uint8Array) => Uint8Array | undefined) => {
    const version = { blockNumber: ++blockNumber, txNumber: 0 }
    return db.commit(
      entries.map(([key, value]) => ({ namespace, key, value: written(value), metadata: undefined, version })),
      version,
    )
  }
  const summary = (key: string, value: Uint8Array | undefined): string =>
    `${JSON.stringify(key.slice(0, 20))} (${fingerprint(Buffer.from(key))}): ${value && fingerprint(value)}`
  await commit(() => Uint8Array.of(0))
  await commit((value) => value)
  const sorted = entries.toSorted(([a], [b]) => byUtf8(a, b))
  const keys = sorted.map(([key]) => key)
  const expected = sorted.map(([key, value]) => summary(key, value))
  assert.deepEqual(
    (await db.getMany(namespace, keys)).map((found, i) => summary(keys[i]!, found?.value)),
    expected,
    'getMany',
  )
  assert.deepEqual(
    (await drain(db.range(namespace, '', ''), 3)).map(({ key, value }) => summary(key, value)),
    expected,
    'range',
  )
  const listed: string[] = []
  for await (const entry of db.entries())
    listed.push(entry.namespace === namespace ? summary(entry.key, entry.value) : 'another namespace')
  assert.deepEqual(listed, expected, 'entries')
  const [, second, , fourth] = keys
  if (fourth !== undefined)
    assert.equal((await drain(db.range(namespace, second!, fourth))).length, 2, 'a range between two keys')
  await commit(() => undefined)
  assert.equal((await drain(db.range(namespace, '', ''))).length, 0, 'a deletion left entries behind')
}

const withOwnValue = (key: string) => [key, Buffer.from(key.slice(-10))] as const

/** A peer cannot refuse a valid transaction, so a store that cannot hold one of these halts it or forks the ledger. */
export const contentRules: Rules<StateDbSubject> = {
  'holds keys that servers reserve or refuse': ({ db }) => holds(db, 'cc', RESERVED_KEYS.map(withOwnValue)),

  'holds and orders random keys of up to 200,000 characters that differ only at the end': async ({ db }) => {
    const random = new RandomData('long keys')
    // Multibyte characters straddle any position at which a store may cut a key.
    const prefixes = [random.text(3200), `a${'\u{1F600}'.repeat(1000)}`, random.text(200_000)]
    const endings = (i: number): string[] => ['', '\u0000', ...Array.from({ length: i === 0 ? 80 : 2 }, () => random.text(8))]
    await holds(
      db,
      'cc',
      prefixes.flatMap((prefix, i) => endings(i).map((ending) => withOwnValue(prefix + ending))),
    )
  },

  'holds namespaces that are long or no valid name of a table': async ({ db }) => {
    for (const namespace of [new RandomData('namespace').text(3200), '_users', 'My-cc$$p_implicit_org_Org1.MSP', 'a b!20"; --'])
      await holds(db, namespace, ['a', 'b'].map(withOwnValue))
  },

  'returns JSON byte for byte, even if a server would rewrite or refuse it': ({ db }) =>
    holds(
      db,
      'cc',
      JSON_VALUES.map((text, i) => [`k${i}`, Buffer.from(text)]),
    ),

  'holds metadata of 9 MB, beside a small and a large value': async ({ db }) => {
    const large = Buffer.from(new RandomData('metadata').text(9_000_000))
    const version = { blockNumber: 1, txNumber: 0 }
    const values = [Uint8Array.of(1), large.subarray(1, 100_000)]
    await db.commit(
      values.map((value, i) => ({ namespace: 'cc', key: `k${i}`, value, metadata: large, version })),
      version,
    )
    for (const found of [await db.getMany('cc', ['k0', 'k1']), await drain(db.range('cc', '', ''))])
      assert.deepEqual(
        found.map((each) => [each?.value, each?.metadata].map((bytes) => bytes && fingerprint(bytes))),
        values.map((value) => [value, large].map(fingerprint)),
      )
  },

  'returns every large value, also if it ends pages early': async ({ db }) => {
    const json = (length: number) => Buffer.from(JSON.stringify({ text: 'x'.repeat(length) }))
    const entries = Array.from({ length: 20 }, (_, i) => [`k${i}`, json(i % 3 === 0 ? i : 900_000)] as const)
    await holds(db, 'cc', entries)
    const version = { blockNumber: 10, txNumber: 0 }
    await db.commit(
      entries.map(([key, value]) => ({ namespace: 'cc', key, value, metadata: undefined, version })),
      version,
    )
    const keys = entries.flatMap(([key]) => [key, 'absent'])
    const snapshot = await viewOf(db)
    for (const reader of [db, snapshot]) {
      const lengths: (number | undefined)[] = []
      while (lengths.length < keys.length) {
        const found = await reader.getMany('cc', keys.slice(lengths.length), 1_000_000)
        assert.ok(found.length > 0, 'getMany must answer the first key')
        lengths.push(...found.map((each) => each?.value.length))
      }
      assert.deepEqual(
        lengths,
        entries.flatMap(([, value]) => [value.length, undefined]),
      )
    }
    await snapshot.release()
  },

  'holds a JSON value of 9 MB, and bytes that are not UTF-8': ({ db }) =>
    holds(db, 'cc', [
      ['large', Buffer.from(JSON.stringify({ text: new RandomData('large').text(9_000_000) }))],
      ['binary', Uint8Array.from({ length: 256 }, (_, i) => i)],
      ['invalid', Buffer.from('{"a":"\xff\xc0"}', 'latin1')],
    ]),
}
