import type { Transport } from '@heddle/api/transport'
import { ByteReader, ByteWriter } from '@heddle/api/utilities'
import { definePlugin, LogError, type OrderedLog, orderingFromLog, type PluginContext } from '@heddle/consensus-kit'
import type { OrderingSubject, World } from '@heddle/testkit/simulator'

/** Its number places the leader of the partition in the first region, and its replicas in the next ones. */
const [BROKER, ...REPLICAS] = ['broker0', 'broker1', 'broker2'] as const
const ROUTE = { to: BROKER, service: 'kafka', channel: '' }
/** The milliseconds that a broker takes to handle a request. It writes to the page cache, and does not sync. */
const HANDLING_MS = 0.25
/** The limits on appends that `@heddle/consensus-kafka` has by default. */
const APPEND = { records: 1000, bytes: 1024 * 1024, parallel: 2 }

/**
 * Returns a subject that stands in for `@heddle/consensus-kafka`, whose client needs real sockets. Its orderers run the same engine, on a
 * model of three brokers that acknowledge an append when all have it.
 */
export function kafkaModel(
  { name, capabilities }: OrderingSubject['plugin'],
  { batching }: { batching?: object },
): OrderingSubject {
  const create = (context: PluginContext) => {
    const provider = { async start() {}, async stop() {}, open: async () => logOf(context) }
    return orderingFromLog({ provider, append: APPEND, ...(batching && { batching }) })
  }
  return { plugin: definePlugin({ name, provides: 'ordering', capabilities, create }), prepare: startBrokers }
}

function startBrokers(world: World): object {
  const { network, scheduler } = world
  const [transport, ...replicas] = [BROKER, ...REPLICAS].map((name) =>
    network.connect({ name, identity: new Uint8Array(0) }, { alive: true, pausedUntil: 0, id: -1 }),
  ) as [Transport, ...Transport[]]
  for (const replica of replicas) replica.onRequest(ROUTE.service, ROUTE.channel, async () => new Uint8Array(0))
  const records: Uint8Array[] = []
  let replicated = 0
  let appended = Promise.resolve()
  let grown = Promise.withResolvers<void>()
  transport.onRequest(ROUTE.service, ROUTE.channel, async (_, request) => {
    const end = records.push(...decode(request))
    // Real replicas fetch the records, which takes the same messages. An append is complete only after those before it.
    const copied = Promise.all([appended, ...REPLICAS.map((to) => transport.request({ ...ROUTE, to }, request))])
    appended = copied.then(() => {})
    await copied
    await new Promise<void>((resolve) => scheduler.after(2 * HANDLING_MS, undefined, resolve))
    replicated = end
    grown.resolve()
    grown = Promise.withResolvers()
    return positionOf(end)
  })
  transport.onStream(ROUTE.service, ROUTE.channel, async function* (_, after) {
    for (let next = countOf(after); ; ) {
      while (next >= replicated) await grown.promise
      const page = records.slice(next, replicated)
      next = replicated
      yield encode(page)
    }
  })
  for (const broker of [transport, ...replicas]) void broker.start()
  return {}
}

function logOf({ environment: { transport } }: PluginContext): OrderedLog {
  return {
    async start() {},
    async stop() {},
    append: (records) =>
      transport.request(ROUTE, encode(records)).catch((cause: unknown) => {
        throw new LogError('LOG_OUTCOME_UNKNOWN', 'the broker is unreachable', {}, { cause })
      }),
    async *read(after, signal) {
      let count = countOf(after)
      try {
        for await (const page of transport.stream(ROUTE, after, signal))
          yield decode(page).map((data) => ({ position: positionOf(++count), data }))
      } catch (cause) {
        if (!signal.aborted) throw new LogError('LOG_UNAVAILABLE', 'the broker is unreachable', {}, { cause })
      }
    },
  }
}

/** The position of a record is the number of records up to it. */
function positionOf(count: number): Uint8Array {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(count)
  return bytes
}

function countOf(position: Uint8Array): number {
  return position.length === 0 ? 0 : Buffer.from(position).readUInt32BE()
}

function encode(records: readonly Uint8Array[]): Uint8Array {
  return records.reduce((writer, record) => writer.bytes(record), new ByteWriter().varint(records.length)).done()
}

function decode(bytes: Uint8Array): Uint8Array[] {
  const reader = new ByteReader(bytes)
  return Array.from({ length: reader.count() }, () => reader.bytes())
}
