// An ordered log in memory, which the orderers of one process share. See ../ordering.md.
import { definePlugin, type LogRecord, type OrderedLog, type OrderedLogProvider, orderingFromLog } from '@heddle/consensus-kit'

type Channels = Map<string, { records: LogRecord[]; wake: Set<() => void> }>

function open(channels: Channels, channel: string): OrderedLog {
  const log = channels.get(channel) ?? { records: [], wake: new Set<() => void>() }
  channels.set(channel, log)
  return {
    start: async () => {},
    stop: async () => {},
    async append(records) {
      for (const data of records) {
        const position = Buffer.alloc(8)
        position.writeBigUInt64BE(BigInt(log.records.length + 1))
        log.records.push({ position, data })
      }
      for (const wake of log.wake) wake()
      log.wake.clear()
      return log.records.at(-1)!.position
    },
    async *read(after, signal) {
      let next = after.length === 0 ? 0 : Number(Buffer.from(after).readBigUInt64BE())
      while (!signal.aborted) {
        if (next < log.records.length) {
          const records = log.records.slice(next, next + 100)
          next += records.length
          yield records
        } else {
          const { promise, resolve } = Promise.withResolvers<void>()
          const wake = (): void => resolve()
          log.wake.add(wake)
          signal.addEventListener('abort', wake)
          await promise
          // The signal lives as long as the channel, so listeners would pile up.
          signal.removeEventListener('abort', wake)
        }
      }
    },
  }
}

export const provider = (channels: Channels): OrderedLogProvider => ({
  start: async () => {},
  stop: async () => {},
  open: async (name, { genesisHash }) => open(channels, `${name}/${Buffer.from(genesisHash).toString('hex')}`),
})

/** The nodes of one network in one process share an in-memory log. */
export default definePlugin({
  name: 'example-ordering',
  provides: 'ordering',
  capabilities: { faultModel: 'none', simulable: false, nodes: { min: 1 } },
  create: ({ local }) =>
    orderingFromLog({ provider: provider(local?.shared<Channels>('example-ordering', () => new Map()) ?? new Map()) }),
})
