import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { definePlugin, type LeaderHost, type LeaderProtocol, listMembers, orderingFromLeader } from '@heddle/consensus-kit'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { describe, expect, it, onTestFinished } from 'vitest'

const ORDERER = 'orderer0.orderer'
const chaincode = defineChaincode({ put: (stub, key = '') => stub.putState(key, Buffer.from(key)) })

/** Starts one orderer whose protocol commits each batch at once, except for what `change` replaces. */
function start(change: (host: LeaderHost) => Partial<LeaderProtocol>, folder?: string): Promise<Network> {
  const join = (host: LeaderHost): LeaderProtocol => ({
    start: () => host.setLeader(host.node, host.lastTerm + 1),
    propose: (batch) => host.commit(host.lastIndex + 1, batch),
    ...change(host),
  })
  const ordering = definePlugin({
    name: 'single',
    provides: 'ordering',
    capabilities: { faultModel: 'none', simulable: true, nodes: { min: 1, max: 1 } },
    genesisMetadata: listMembers,
    create: () => orderingFromLeader({ join, maxInflightBlocks: 2 }),
  })
  const storage = folder === undefined ? 'memory' : { folder }
  return createNetwork({
    organizations: ['Org1'],
    ordering,
    storage,
    chaincodes: { store: { chaincode } },
    log: { level: 'silent' },
  })
}

const put = (network: Network, key = 'k') => network.gateway('Org1').contract('store').submit('put', key)
const statusOf = (network: Network) => network.orderer(ORDERER).status().channels[0]!

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-leader-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

describe('a protocol that breaks a rule', () => {
  /** It gets the next two batches, the one before them, and the one that started the term. */
  type Fault = (host: LeaderHost, batches: Record<'first' | 'second' | 'previous' | 'opening', Uint8Array>) => void
  const next = (host: LeaderHost, batch: Uint8Array): void => host.commit(host.lastIndex + 1, batch)

  it.each<[string, string, Fault]>([
    ['swaps two batches', 'in-order', (host, { second }) => next(host, second)],
    ['skips an index', 'in-order', (host, { first }) => host.commit(host.lastIndex + 2, first)],
    ['goes back to an earlier index', 'in-order', (host, { first }) => host.commit(host.lastIndex - 1, first)],
    ['repeats an index', 'once', (host, { previous }) => host.commit(host.lastIndex, previous)],
    ['repeats a batch under a new index', 'once', (host, { previous }) => next(host, previous)],
    ['repeats the start of its term', 'once', (host, { opening }) => next(host, opening)],
    ['changes a byte', 'unaltered', (host, { first }) => next(host, first.with(100, first[100]! ^ 1))],
    ['joins two batches', 'unaltered', (host, { first, second }) => next(host, Buffer.concat([first, second]))],
    ['passes a batch as an array', 'unaltered', (host, { first }) => next(host, [...first] as never)],
    [
      'leads a term again',
      'new-term',
      (host) => {
        host.setLeader(undefined, 1)
        host.setLeader(host.node, 1)
      },
    ],
  ])('%s: the channel halts with the rule %s, and gets no block', async (_, rule, fault) => {
    const seen: Uint8Array[] = []
    let heldFrom = Number.POSITIVE_INFINITY
    await using network = await start((host) => ({
      propose(batch) {
        const held = seen.push(batch) - heldFrom
        if (held <= 0) next(host, batch)
        if (held === 2) fault(host, { opening: seen[0]!, previous: seen.at(-3)!, first: seen.at(-2)!, second: batch })
      },
    }))
    await network.channel('main').setBatchSize({ maxMessageCount: 1 })
    const { height } = statusOf(network)
    heldFrom = seen.length
    const outcomes = await Promise.allSettled([put(network, 'a'), put(network, 'b')])
    expect(outcomes).toMatchObject(['a', 'b'].map(() => ({ reason: { duty: 'ask-status' } })))
    expect(statusOf(network)).toMatchObject({
      tip: height - 1,
      halted: { code: 'ORDER_PROTOCOL_VIOLATION', message: expect.stringContaining(`rule ${rule}:`) },
    })
  })

  it('halts the channel if it throws, and the error names the method', async () => {
    let isBroken = false
    await using network = await start((host) => ({
      propose: async (batch) => (isBroken ? Promise.reject(new Error('oops')) : next(host, batch)),
    }))
    isBroken = true
    await expect(put(network)).rejects.toMatchObject({ duty: 'ask-status' })
    expect(statusOf(network).halted).toMatchObject({
      code: 'PLUGIN_FAILED',
      message: expect.stringContaining('in propose: oops'),
    })
  })
})

describe('the storage of a protocol', () => {
  /** A protocol that counts its starts in its state, and records what the host tells it at each. */
  function counting() {
    const starts: Pick<LeaderHost, 'state' | 'lastIndex' | 'lastTerm'>[] = []
    const change = (host: LeaderHost): Partial<LeaderProtocol> => ({
      async start() {
        const { state, lastIndex, lastTerm } = host
        await host.save({ starts: starts.push({ state, lastIndex, lastTerm }), bytes: Uint8Array.of(1) })
        host.setLeader(host.node, lastTerm + 1)
      },
    })
    return { starts, change }
  }

  async function restart(network: Network, whileStopped = async (): Promise<void> => {}): Promise<void> {
    await network.orderer(ORDERER).stop()
    await whileStopped()
    await network.orderer(ORDERER).start()
  }

  it('returns the state and the position after a restart', async () => {
    const { starts, change } = counting()
    await using network = await start(change, await temporaryFolder())
    await put(network)
    const { height } = statusOf(network)
    await restart(network)
    await put(network)
    // The term has started with a batch that has no block.
    expect(starts).toEqual([
      { state: undefined, lastIndex: 0, lastTerm: 0 },
      { state: { starts: 1, bytes: Buffer.of(1) }, lastIndex: height, lastTerm: 1 },
    ])
  })

  it('does not let a node lead an earlier term after a restart', async () => {
    const terms = [2, 1]
    await using network = await start(
      (host) => ({ start: () => host.setLeader(host.node, terms.shift()!) }),
      await temporaryFolder(),
    )
    await restart(network)
    expect(statusOf(network).halted?.message).toContain('rule new-term')
  })

  it('is refused if it is damaged', async () => {
    const folder = await temporaryFolder()
    await using network = await start(counting().change, folder)
    const restarted = restart(network, async () => {
      const parent = join(folder, 'nodes', ORDERER, 'consensus/main')
      const path = join(parent, (await readdir(parent)).find((name) => !name.startsWith('.'))!, 'state')
      await writeFile(path, (await readFile(path)).fill(9, 2, 3))
    })
    await expect(restarted).rejects.toThrow(/consensus.main.\w+.state is damaged/)
  })
})
