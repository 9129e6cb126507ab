import { errorFamily } from '@heddle/api/utilities'
import { definePlugin, type LogRecord, type OrderedLog, orderingFromLog } from '@heddle/consensus-kit'
import { describe, expect, it, vi } from 'vitest'
import { Cluster } from '../src/ordering-conformance/cluster.ts'

const RemoteError = errorFamily('TestLogError', { TEST_LOG_BUSY: { duty: 'retry', meaning: 'Nothing happened.' } })
const idle = { start: async () => {}, stop: async () => {} }

/** A log that silently skips what has been removed from it, as XREAD of Redis does. */
class SilentLog {
  records: LogRecord[] = []
  /** Thrown by every read while it is set. */
  failure: Error | undefined
  private count = 0

  open(isPaused: () => boolean): OrderedLog {
    return {
      ...idle,
      append: async (list) => {
        for (const data of list) this.records.push({ data, position: Uint8Array.of(++this.count) })
        return Uint8Array.of(this.count)
      },
      read: (after, signal) => this.read(after, signal, isPaused),
    }
  }

  private async *read(from: Uint8Array, signal: AbortSignal, isPaused: () => boolean): AsyncGenerator<LogRecord[]> {
    for (let after = from; !signal.aborted; await new Promise((resolve) => setTimeout(resolve, 1))) {
      if (this.failure !== undefined) throw this.failure
      const found = isPaused() ? [] : this.records.filter(({ position }) => Buffer.compare(position, after) > 0)
      after = found.at(-1)?.position ?? after
      yield found
    }
  }
}

async function start(nodes: number, logOf: (node: number) => SilentLog, paused = new Set<number>()) {
  const plugin = definePlugin<'ordering'>({
    name: 'silent-log',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: false, nodes: { min: 1 } },
    create: ({ node }) =>
      orderingFromLog({
        provider: {
          ...idle,
          open: async (_name, { members }) => logOf(members.indexOf(node)).open(() => paused.has(members.indexOf(node))),
        },
      }),
  })
  const cluster = new Cluster({ plugin, options: {}, nodes, metadata: new Uint8Array(0) })
  await cluster.start()
  return {
    node: (index: number) => cluster.node(index),
    async submit(index: number, ...texts: string[]) {
      for (const text of texts) await cluster.node(index).submit(await cluster.envelope(text))
    },
    hashes: async (index: number, last: number) => (await cluster.node(index).blocks(last)).map((block) => block.hash()),
    [Symbol.asyncDispose]: () => cluster.stop(),
  }
}

describe('a log that silently skips trimmed records', () => {
  it.each([
    ['was stopped at the genesis block', [], true],
    ['was stopped at a later block', ['first'], true],
    ['lags within one read', ['first'], false],
  ])('does not fork an orderer that %s', async (_name, before, isStopped) => {
    const log = new SilentLog()
    const paused = new Set<number>()
    await using cluster = await start(2, () => log, paused)
    await cluster.submit(1, ...before)
    if (isStopped) await cluster.node(1).stop()
    else paused.add(1)
    await cluster.submit(0, 'a', 'b', 'c')
    log.records = log.records.slice(-1)
    if (isStopped) await cluster.node(1).start()
    paused.clear()
    await cluster.submit(0, 'd')
    const last = before.length + 4
    expect(await cluster.hashes(1, last)).toEqual(await cluster.hashes(0, last))
  })
})

it.each([
  ['is gone', (records: LogRecord[]) => records.slice(0, -1)],
  ['has changed', (records: LogRecord[]) => records.with(-1, { ...records.at(-1)!, data: records[0]!.data })],
])('signs nothing more if the last consumed record %s and no node has further blocks', async (_name, damage) => {
  const log = new SilentLog()
  await using cluster = await start(1, () => log)
  const node = cluster.node(0)
  await cluster.submit(0, 'a', 'b')
  await node.stop()
  log.records = damage(log.records)
  await node.start()
  await expect(cluster.submit(0, 'c')).rejects.toMatchObject({ code: expect.stringMatching(/^ORDER_/) })
  await expect(node.host.failed).rejects.toMatchObject({ code: 'LOG_TRUNCATED' })
  expect(node.host.status().tip).toBe(2)
})

it('halts a resuming orderer whose blocks differ from those of the others, but not one that has support', async () => {
  const [shared, split] = [new SilentLog(), new SilentLog()]
  await using cluster = await start(3, (node) => (node === 2 ? split : shared))
  for (const index of [0, 1, 2]) await cluster.submit(index, `from ${index}`)
  await cluster.hashes(0, 2)
  await cluster.node(1).stop()
  await cluster.node(1).start()
  await cluster.submit(1, 'continues')
  await cluster.node(2).stop()
  await cluster.node(2).start()
  await expect(cluster.node(2).host.failed).rejects.toMatchObject({ code: 'LOG_CHAIN_DIFFERS', data: { block: 1 } })
})

it('is not ready while reads fail with any error of duty retry, and then resumes', async () => {
  const log = new SilentLog()
  await using cluster = await start(1, () => log)
  const { host } = cluster.node(0)
  log.failure = new RemoteError('TEST_LOG_BUSY', 'busy')
  await vi.waitFor(() => expect(host.status().notReadyReason).toContain('busy'), { timeout: 60_000 })
  log.failure = undefined
  await cluster.submit(0, 'a')
  expect(host.status().notReadyReason).toBeUndefined()
})

it('names the method and the rule if a log throws an untyped error', async () => {
  const log = new SilentLog()
  await using cluster = await start(1, () => log)
  log.failure = new TypeError('a bug')
  await expect(cluster.node(0).host.failed).rejects.toMatchObject({
    code: 'PLUGIN_FAILED',
    data: { function: 'OrderedLog.read', rule: 'throw only the typed errors of the port' },
  })
})
