import type { Transport } from '@heddle/api/transport'
import type { Plugin } from '@heddle/api/utilities'
import { type BlockCutter, type ChannelHost, definePlugin, OrderError, type OrderingService } from '@heddle/consensus-kit'
import solo from '@heddle/consensus-solo'
import { inProcessHub } from '../../api/src/transport/in-process-transport.ts'
import { orderingConformance } from '../src/ordering-conformance/suite.ts'
import { transportConformance } from '../src/transport-conformance/suite.ts'
import { like } from './collect.fixture.ts'
import { testSuiteDetects } from './suite-mutants.fixture.ts'

// biome-ignore lint/suspicious/noExplicitAny: whatever its options are
type Ordering = Plugin<'ordering', any>

/** Returns solo with a broken service or a broken host. */
const broken =
  (breakService: (service: OrderingService, host: ChannelHost) => OrderingService, breakHost = (host: ChannelHost) => host) =>
  (good: Ordering): Ordering =>
    definePlugin({
      ...good,
      create: async (context, options) => {
        const consenter = await good.create(context, options)
        return like(consenter, { join: (host) => breakService(consenter.join(breakHost(host)), host) })
      },
    })
const onHost = (breakHost: (host: ChannelHost) => ChannelHost) => broken((service) => service, breakHost)
const withCutter = (breakIt: <T>(cutter: BlockCutter<T>) => BlockCutter<T>) =>
  onHost((host) => like(host, { cutter: () => breakIt(host.cutter()) }) as ChannelHost)

testSuiteDetects<Ordering>(
  'ordering plugins',
  (api, breakIt) => orderingConformance(api, { name: 'mutant', plugin: breakIt(solo) }),
  [
    [
      'acknowledges the wrong block number',
      /an acknowledgment identifies the block/,
      broken((service) =>
        like(service, { submit: async (...given) => ({ blockNumber: (await service.submit(...given)).blockNumber - 1 }) }),
      ),
    ],
    [
      'numbers its blocks as if every chain began with it',
      /takes over a chain from another plugin/,
      onHost((host) =>
        like(host, { decide: (decision) => host.decide({ ...decision, number: host.tip.number - host.genesisNumber + 1 }) }),
      ),
    ],
    [
      'waits for the batch timeout',
      /a single envelope does/,
      broken((service, host) =>
        like(service, {
          submit: (...given) =>
            new Promise((resolve, reject) => {
              host.environment.clock.setTimer(host.config.batchTimeout, () => service.submit(...given).then(resolve, reject))
            }),
        }),
      ),
    ],
    [
      'cuts a block for each envelope',
      /batches several envelopes per/,
      withCutter((cutter) =>
        like(cutter, {
          ordered: (item, size) => [...cutter.ordered(item, size), cutter.cut()].filter((batch) => batch.length > 0),
        }),
      ),
    ],
    [
      'fills blocks without a limit',
      /no block exceeds MaxMessageCount/,
      withCutter(<T>(cutter: BlockCutter<T>) => {
        const waiting: T[] = []
        return like(cutter, {
          get pending() {
            return waiting.length
          },
          get oldest() {
            return waiting[0]
          },
          ordered: (item) => {
            waiting.push(item)
            return []
          },
          cut: () => waiting.splice(0),
        } as Partial<BlockCutter<T>>)
      }),
    ],
    [
      'acknowledges before the block is durable',
      /acknowledged envelopes survive a power/,
      onHost((host) =>
        like(host, {
          decide: (decision) => {
            const decided = host.decide(decision)
            decided.durable.catch(() => {})
            return { ...decided, durable: Promise.resolve() }
          },
        }),
      ),
    ],
    [
      'acknowledges an envelope that it drops',
      /an acknowledgment identifies the block|orders all concurrent envelopes/,
      broken((service, host) => {
        let count = 0
        return like(service, {
          submit: (...given) =>
            ++count % 5 === 0 ? Promise.resolve({ blockNumber: host.tip.number }) : service.submit(...given),
        })
      }),
    ],
    [
      'ignores a config envelope',
      /puts a config envelope/,
      broken((service, host) => like(service, { configure: async () => ({ blockNumber: host.tip.number }) })),
    ],
    [
      'orders an envelope that it rejected as not ordered',
      /never orders an envelope/,
      broken((service) => {
        let count = 0
        return like(service, {
          submit: async (...given) => {
            const ordered = await service.submit(...given)
            if (++count % 2 === 0) throw new OrderError('ORDER_UNAVAILABLE', 'not this time')
            return ordered
          },
        })
      }),
    ],
    [
      'rejects a resent envelope',
      /orders or deduplicates a resent/,
      broken((service) => {
        const seen = new Set<string>()
        return like(service, {
          submit: async (submission, signal) => {
            const id = Buffer.from(submission.envelope.bytes).toString('hex')
            if (seen.has(id)) throw new OrderError('ORDER_FORBIDDEN', 'once is enough')
            seen.add(id)
            return service.submit(submission, signal)
          },
        })
      }),
    ],
    [
      'has a status that is not plain data',
      /returns its status as plain/,
      broken((service) => like(service, { status: () => ({ service, height: 1n }) })),
    ],
  ],
)

interface Ends {
  readonly a: Transport
  readonly b: Transport
}

const atA =
  (breakIt: (transport: Transport) => Partial<Transport>) =>
  ({ a, b }: Ends): Ends => ({ a: like(a, breakIt(a)), b })
const atB =
  (breakIt: (transport: Transport) => Partial<Transport>) =>
  ({ a, b }: Ends): Ends => ({ a, b: like(b, breakIt(b)) })
const NOTHING = new Uint8Array(0)

testSuiteDetects<Ends>(
  'transports',
  (api, breakIt) =>
    transportConformance(api, {
      name: 'mutant',
      tooLarge: (64 << 10) + 1,
      create: async () => {
        const hub = inProcessHub({ maxMessageBytes: 64 << 10 })
        const a = hub.connect({ name: 'a', identity: Buffer.from('a') })
        const b = hub.connect({ name: 'b', identity: Buffer.from('b') })
        await Promise.all([a.start(), b.start()])
        return { ...breakIt({ a, b }), dispose: async () => void (await Promise.all([a.stop(), b.stop()])) }
      },
    }),
  [
    [
      'hides the sender',
      /delivers a message with the sender's/,
      atB((b) => ({
        onMessage: (service, channel, handler) =>
          b.onMessage(service, channel, (from, message) => handler({ ...from, identity: NOTHING }, message)),
      })),
    ],
    [
      'withdraws a service from all channels',
      /routes messages and streams/,
      atB((b) => ({
        withdraw(service) {
          for (const channel of ['c', 'd']) b.withdraw(service, channel)
        },
      })),
    ],
    [
      'does not authenticate the caller',
      /passes the caller's name/,
      atB((b) => ({
        onRequest: (service, channel, handler) =>
          b.onRequest(service, channel, (_from, message, ...rest) => handler({ name: 'z', identity: NOTHING }, message, ...rest)),
      })),
    ],
    [
      'reorders messages',
      /delivers a sender's messages/,
      atA((a) => {
        let held: (() => void) | undefined
        return {
          send: (route, message) => {
            const before = held
            held = () => a.send(route, message)
            if (before === undefined) setImmediate(() => held?.())
            else {
              held()
              before()
            }
          },
        }
      }),
    ],
    [
      'queues urgent messages behind the others',
      /an urgent message does not wait/,
      atA((a) => {
        let backlog = 0
        return {
          backlog: () => backlog,
          send: (route, message) => {
            backlog += message.length
            setImmediate(() => {
              backlog -= message.length
              a.send(route, message)
            })
          },
        }
      }),
    ],
    [
      'reports no backlog while messages wait',
      /the backlog of a route counts/,
      atA((a) => ({ send: (route, message) => void setTimeout(() => a.send(route, message), 100) })),
    ],
    [
      'throws for an unknown destination',
      /silently drops a message/,
      atA((a) => ({
        send: (route, message) => {
          if (route.to !== 'b') throw new Error('nobody')
          a.send(route, message)
        },
      })),
    ],
    [
      'returns an empty response to every request',
      /returns the response to a request/,
      atA(() => ({ request: async () => NOTHING })),
    ],
    [
      'mixes channels',
      /keeps services and channels/,
      atA((a) => ({ request: (route, message, signal) => a.request({ ...route, channel: 'c' }, message, signal) })),
    ],
    [
      'loses the code of an error',
      /arrives with its code/,
      atA((a) => ({
        request: (route, message, signal) =>
          a.request(route, message, signal).catch((error) => {
            throw new Error(String(error))
          }),
      })),
    ],
    [
      'ignores the abort signal of a request',
      /an aborted request rejects/,
      atA((a) => ({ request: (route, message) => a.request(route, message) })),
    ],
    [
      'drops the end of a stream',
      /a stream delivers all/,
      atA((a) => ({
        async *stream(route, message, signal) {
          let last: Uint8Array | undefined
          for await (const each of a.stream(route, message, signal)) {
            if (last !== undefined) yield last
            last = each
          }
        },
      })),
    ],
    [
      'reads a stream far ahead',
      /a slow reader applies/,
      atA((a) => ({
        async *stream(route, message, signal) {
          const all: Uint8Array[] = []
          for await (const each of a.stream(route, message, signal)) if (all.push(each) === 5000) break
          yield* all
        },
      })),
    ],
    [
      'never aborts the handler when the reader stops',
      /aborts the stream's handler/,
      atA((a) => ({
        stream: (route, message, signal) => {
          const inner = a.stream(route, message, signal)[Symbol.asyncIterator]()
          return { [Symbol.asyncIterator]: () => ({ next: () => inner.next() }) }
        },
      })),
    ],
    ['keeps handlers that were withdrawn', /withdraw removes a service's/, atB(() => ({ withdraw: () => {} }))],
    [
      'accepts messages of any size',
      /rejects an oversized message/,
      atA(() => ({ request: async () => NOTHING, send: () => {} })),
    ],
    [
      'stops nothing',
      /stop rejects the pending/,
      ({ a, b }) => ({ a: like(a, { stop: async () => {} }), b: like(b, { stop: async () => {} }) }),
    ],
  ],
)
