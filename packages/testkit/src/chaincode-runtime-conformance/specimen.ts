/**
 * The chaincode that the conformance suite loads, with both correct and faulty functions. It has no imports, so it runs
 * wherever a module can be loaded. A specimen in another language needs the functions below.
 *
 * The first argument of an invocation names the function. An unknown function fails, and `init` returns `init TXID`. A query returns a
 * JSON list of `KEY=VALUE`.
 *
 * - `bytes BYTES`, `text`, `nothing`: return the argument, the text `grüße`, and no payload.
 * - `response`: returns status 404, the message `no such letter` and the bytes 1, 2, 3.
 * - `large SIZE`, `longMessage SIZE`: return that many bytes of value 7, and status 400 with a message of that length.
 * - `count`: returns how often this instance has run it.
 * - `facts`: returns JSON with `txId`, `channel`, `args`, `creator` (MSP ID and bytes), `transient` (pairs) and `timestamp` (seconds and
 *   nanoseconds). Bytes are lists of numbers.
 * - `throws`: fails with the message `no letter without a bank`.
 * - `hangs`, `loops`, `exits`: read the key `started`, and then wait forever, compute forever, or end the process.
 * - `get KEY`, `passOn KEY`, `many KEYS`: return a value without catching errors, or a JSON list of values as text.
 * - `put KEY VALUE`, `del KEY`: write and delete a key.
 * - `tryPut`, `privateRefused COLLECTION`: write any key. If that fails, return `caught`, and `caught: MESSAGE`.
 * - `refused KEY`: reads a key, catches the error, and returns the JSON `[CODE, MESSAGE, true]`.
 * - `policy KEY POLICY`: sets the key's validation parameter, reads it and returns it.
 * - `hash COLLECTION KEY`: returns the hash of a private value.
 * - `privateKeys COLLECTION`: copies `a1` to `new`, deletes `a2`, purges `b1`, and does for `b2` what `policy` does, with the policy `A`.
 * - `range START END`, `rangeStart START END LIMIT`, `query QUERY`, `history KEY`: run a query. `rangeStart` closes it early, and
 *   `history` lists `TXID=VALUE`.
 * - `privateRange COLLECTION START END`, `privateQuery COLLECTION QUERY`: run a query on a collection.
 * - `page START END SIZE BOOKMARK`: returns the JSON `[RESULTS, { fetchedRecordsCount, bookmark }]`.
 * - `twoRanges`: opens the ranges before and from `c`, and returns the first two keys of each in turn, as JSON.
 * - `call NAME CHANNEL ARGS`, `event NAME`: call a chaincode and return the JSON `[STATUS, MESSAGE, PAYLOAD]`; set an event with the
 *   bytes 1, 2.
 * - `interleaved KEY`: writes its transaction ID to `KEY 1`, reads `gate` and then `KEY`, writes the ID to `KEY 2`, and returns `TXID
 *   VALUE`.
 * - `record KEY VALUE`, `records`, `peer`: for the network rules: read a key and then write it, or delete it if the value is empty;
 *   return all pairs of key and value as JSON; return the peer's MSP ID.
 */

interface Stub {
  getBufferArgs(): Uint8Array[]
  getStringArgs(): string[]
  getTxID(): string
  getChannelID(): string
  getBinding(): string
  getCreator(): { mspid: string; idBytes: Uint8Array }
  getTransient(): Map<string, Uint8Array>
  getTxTimestamp(): { seconds: unknown; nanos: number }
  getState(key: string): Promise<Uint8Array>
  getMultipleStates(keys: string[]): Promise<Uint8Array[]>
  putState(key: string, value: Uint8Array | string): Promise<void>
  deleteState(key: string): Promise<void>
  setStateValidationParameter(key: string, policy: Uint8Array): Promise<void>
  getStateValidationParameter(key: string): Promise<Uint8Array | undefined>
  getStateByRange(start: string, end: string): Promise<Query>
  getStateByRangeWithPagination(
    start: string,
    end: string,
    size: number,
    bookmark: string,
  ): Promise<{ iterator: Query; metadata: unknown }>
  getQueryResult(query: string): Promise<Query>
  getHistoryForKey(key: string): Promise<Query>
  getPrivateDataHash(collection: string, key: string): Promise<Uint8Array>
  getPrivateData(collection: string, key: string): Promise<Uint8Array>
  putPrivateData(collection: string, key: string, value: Uint8Array): Promise<void>
  deletePrivateData(collection: string, key: string): Promise<void>
  purgePrivateData(collection: string, key: string): Promise<void>
  setPrivateDataValidationParameter(collection: string, key: string, policy: Uint8Array): Promise<void>
  getPrivateDataValidationParameter(collection: string, key: string): Promise<Uint8Array | undefined>
  getPrivateDataByRange(collection: string, start: string, end: string): AsyncIterable<{ key: string; value: Uint8Array }>
  getPrivateDataQueryResult(collection: string, query: string): Promise<unknown>
  invokeChaincode(
    name: string,
    args: string[],
    channel: string,
  ): Promise<{ status: number; message: string; payload: Uint8Array }>
  setEvent(name: string, payload: Uint8Array): void
}

interface Query {
  next(): Promise<{ value?: { key?: string; txId?: string; value: Uint8Array }; done?: boolean }>
  close(): Promise<void>
}

const json = (value: unknown): string => JSON.stringify(value)
const text = (bytes: Uint8Array | undefined): string => (bytes === undefined ? '' : new TextDecoder().decode(bytes))
const never = (): Promise<never> => new Promise(() => {})

async function drain(query: Query, limit = Number.POSITIVE_INFINITY): Promise<string[]> {
  const found: string[] = []
  while (found.length < limit) {
    const { value, done } = await query.next()
    if (value?.value !== undefined) found.push(`${value.key ?? value.txId}=${text(value.value)}`)
    if (done === true) break
  }
  await query.close()
  return found
}

type Handler = (stub: Stub, args: string[], self: Specimen) => unknown

const handlers: Readonly<Record<string, Handler>> = {
  // Responses
  bytes: (stub) => stub.getBufferArgs()[1],
  text: () => 'grüße',
  nothing: () => undefined,
  later: async () => 'later',
  response: () => ({ status: 404, message: 'no such letter', payload: Uint8Array.of(1, 2, 3) }),
  large: (_stub, [size]) => new Uint8Array(Number(size)).fill(7),
  longMessage: (_stub, [size]) => ({ status: 400, message: 'x'.repeat(Number(size)) }),
  count: (_stub, _args, self) => `${++self.calls}`,

  // Invocation details
  binding: (stub) => stub.getBinding(),
  facts: (stub) => {
    const { mspid, idBytes } = stub.getCreator()
    const { seconds, nanos } = stub.getTxTimestamp()
    return json({
      txId: stub.getTxID(),
      channel: stub.getChannelID(),
      args: stub.getBufferArgs().map((arg) => [...arg]),
      creator: [mspid, [...idBytes]],
      transient: [...stub.getTransient()].map(([name, value]) => [name, [...value]]),
      timestamp: [Number(seconds), nanos],
    })
  },

  // Invalid responses
  throws: () => {
    throw new Error('no letter without a bank')
  },
  rejects: async () => {
    throw new Error('no letter without a bank')
  },
  throwsNothing: () => {
    throw undefined
  },
  throwsText: () => {
    throw 'a text'
  },
  throwsTrap: () => {
    throw {
      toString() {
        throw new Error('toString failed')
      },
    }
  },
  number: () => 42,
  plainObject: () => ({ letter: 1 }),
  statusNaN: () => ({ status: Number.NaN, payload: 'x' }),
  statusText: () => ({ status: '200', payload: 'x' }),
  payloadNumber: () => ({ status: 200, payload: 7 }),
  cyclic: () => {
    const ring: Record<string, unknown> = {}
    ring.self = ring
    return ring
  },
  uncloneable: () => ({ answer: () => 1 }),

  // No response
  hangs: async (stub) => {
    await stub.getState('started')
    return never()
  },
  loops: async (stub) => {
    await stub.getState('started')
    for (;;);
  },
  exits: async (stub) => {
    await stub.getState('started')
    process.exit(3)
  },
  throwsOutside: async (stub) => {
    await stub.getState('started')
    setTimeout(() => {
      throw new Error('outside an invocation')
    })
    return never()
  },
  rejectsOutside: async (stub) => {
    await stub.getState('started')
    void Promise.reject(new Error('unhandled rejection'))
    return never()
  },

  // Ledger access
  get: async (stub, [key]) => stub.getState(key!),
  many: async (stub, keys) => json((await stub.getMultipleStates(keys)).map(text)),
  put: async (stub, [key, value]) => stub.putState(key!, value!),
  tryPut: (stub) => stub.putState('key', 'value').catch(() => 'caught'),
  putWithoutWaiting: (stub, [key, value]) => {
    void stub.putState(key!, value!)
    return 'done'
  },
  putBytes: async (stub) => {
    const buffer = new Uint8Array(8).fill(1)
    const written = stub.putState('bytes', buffer)
    buffer.fill(2)
    await written
  },
  del: async (stub, [key]) => stub.deleteState(key!),
  policy: async (stub, [key, policy]) => {
    await stub.setStateValidationParameter(key!, new TextEncoder().encode(policy))
    return stub.getStateValidationParameter(key!)
  },
  policyAsText: async (stub, [key]) => String(await stub.getStateValidationParameter(key!)),
  hash: async (stub, [collection, key]) => stub.getPrivateDataHash(collection!, key!),
  privateKeys: async (stub, [collection]) => {
    await stub.putPrivateData(collection!, 'new', await stub.getPrivateData(collection!, 'a1'))
    await stub.deletePrivateData(collection!, 'a2')
    await stub.purgePrivateData(collection!, 'b1')
    await stub.setPrivateDataValidationParameter(collection!, 'b2', Uint8Array.of(65))
    return stub.getPrivateDataValidationParameter(collection!, 'b2')
  },
  privateRange: async (stub, [collection, start, end]) => {
    const found: string[] = []
    for await (const { key, value } of stub.getPrivateDataByRange(collection!, start!, end!)) found.push(`${key}=${text(value)}`)
    return json(found)
  },
  privateQuery: async (stub, [collection, query]) => {
    await stub.getPrivateDataQueryResult(collection!, query!)
  },
  privateRefused: (stub, [collection]) =>
    stub.putPrivateData(collection!, 'k', Uint8Array.of(1)).catch((error: Error) => `caught: ${error.message}`),
  call: async (stub, [name, channel, ...args]) => {
    const { status, message, payload } = await stub.invokeChaincode(name!, args, channel!)
    return json([status, message, text(payload)])
  },
  event: (stub, [name]) => stub.setEvent(name!, Uint8Array.of(1, 2)),
  refused: async (stub, [key]) => {
    try {
      await stub.getState(key!)
      return 'not refused'
    } catch (error) {
      const { code, message } = error as { code?: string; message: string }
      return json([code, message, error instanceof Error])
    }
  },
  passOn: async (stub, [key]) => stub.getState(key!),
  range: async (stub, [start, end]) => json(await drain(await stub.getStateByRange(start!, end!))),
  rangeStart: async (stub, [start, end, limit]) => json(await drain(await stub.getStateByRange(start!, end!), Number(limit))),
  page: async (stub, [start, end, size, bookmark]) => {
    const { iterator, metadata } = await stub.getStateByRangeWithPagination(start!, end!, Number(size), bookmark ?? '')
    return json([await drain(iterator), metadata])
  },
  query: async (stub, [query]) => json(await drain(await stub.getQueryResult(query!))),
  history: async (stub, [key]) => json(await drain(await stub.getHistoryForKey(key!))),
  twoRanges: async (stub) => {
    const [low, high] = await Promise.all([stub.getStateByRange('a', 'c'), stub.getStateByRange('c', '')])
    const found: string[] = []
    for (let i = 0; i < 2; i++) {
      for (const query of [low, high]) {
        const { value } = await query.next()
        found.push(value!.key!)
      }
    }
    await Promise.all([low.close(), high.close()])
    return json(found)
  },
  interleaved: async (stub, [key]) => {
    await stub.putState(`${key} 1`, stub.getTxID())
    await stub.getState('gate')
    const read = text(await stub.getState(key!))
    await stub.putState(`${key} 2`, stub.getTxID())
    return `${stub.getTxID()} ${read}`
  },
}

/** Each instance has its own call counter. */
export default class Specimen {
  calls = 0

  init(stub: Stub): unknown {
    return `init ${stub.getTxID()}`
  }

  invoke(stub: Stub): unknown {
    const [name, ...args] = stub.getStringArgs()
    const fn = handlers[name ?? '']
    if (fn === undefined) throw new Error(`unknown function ${name}`)
    return fn(stub, args, this)
  }
}

/** An export that is not a chaincode. */
export const noChaincode = { letters: 3 }

/** A class that cannot be instantiated. */
export class Unbuildable {
  constructor() {
    throw new Error('constructor failed')
  }

  invoke(): void {}
}
