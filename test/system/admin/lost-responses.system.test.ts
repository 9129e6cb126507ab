// One suite for all three connections. The orderer orders every envelope, and then loses the first response to each.

import { createHash } from 'node:crypto'
import { OrderError } from '@heddle/api/ordering-service'
import type { Ordered } from '@heddle/consensus-kit'
import { type Container, createNetworkFromFile, type Network, Tokens } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { Project } from './project.ts'

/** The operations of an administrator. Each rejects if it is reported as failed. */
interface Administrator {
  /** Returns the number of the config block. */
  setBatchTimeout(milliseconds: number): Promise<unknown>
  /** Commits sequence 2 of the chaincode, which requires Init. */
  requireInit(): Promise<unknown>
  init(): Promise<unknown>
  /** Moves the channel to the ordering in the network file. */
  migrate(): Promise<unknown>
}

function inCode(network: Network): Administrator {
  const channel = network.channel('main')
  return {
    setBatchTimeout: async (milliseconds) => (await channel.setBatchTimeout(milliseconds)).blockNumber,
    requireInit: () => channel.deploy('store', { initRequired: true }),
    init: () => network.gateway('Org1').contract('store').submit('init', { isInit: true }),
    migrate: () => channel.migrate(),
  }
}

function byCommands(project: Project): Administrator {
  const definition = ['store', '--sequence', '2', '--init-required']
  return {
    setBatchTimeout: async (milliseconds) =>
      (await project.json('channel', 'update', '--set', `Orderer/BatchTimeout=timeout:${milliseconds}ms`, '--yes')).blockNumber,
    async requireInit() {
      for (const organization of ['Org1', 'Org2'])
        await project.run('chaincode', 'approve', ...definition, '--organization', organization)
      await project.run('chaincode', 'commit', ...definition)
    },
    init: () => project.run('submit', 'store', 'init', '--init'),
    migrate: () => project.run('channel', 'migrate', '--yes'),
  }
}

describe.each(['in one process', 'from a client process', 'from the CLI'])('with a response lost at every step, %s', (where) => {
  const answered = new Set<string>()
  let isLossy = false
  let project: Project
  let nodes: Network
  let client: Network | undefined
  let administrator: Administrator

  async function lose(bytes: Uint8Array, ordering: Promise<Ordered>): Promise<Ordered> {
    const ordered = await ordering
    const hash = createHash('sha256').update(bytes).digest('hex')
    if (!isLossy || answered.has(hash)) return ordered
    answered.add(hash)
    throw new OrderError('ORDER_OUTCOME_UNKNOWN', 'the response was lost')
  }

  function loseResponses(container: Container): void {
    container.wrap(Tokens.OrderingService, (service) => ({
      submit: (submission, signal) => lose(submission.envelope.bytes, service.submit(submission, signal)),
      configure: (submission, signal) => lose(submission.envelope.bytes, service.configure(submission, signal)),
    }))
  }

  /** Runs an operation, and returns how many responses it has lost and by how many blocks it has extended the chain. */
  async function effectOf(operation: () => Promise<unknown>) {
    const orderer = nodes.orderers[0]!
    const [lost, height] = [answered.size, orderer.height('main')!]
    await operation()
    for (const peer of nodes.peers) await peer.reach('main', orderer.height('main')!)
    return { lost: answered.size - lost, blocks: orderer.height('main')! - height }
  }

  let services: AsyncDisposable
  beforeAll(async () => {
    project = await Project.create()
    await project.configure('solo', 1)
    await (await createNetworkFromFile(project.file)).stop()
    await project.configure('raft', 1)
    nodes = await createNetworkFromFile(project.file, {
      allowMigration: true,
      overrides: { channel: (container, { node }) => (node.role === 'orderer' ? loseResponses(container) : undefined) },
    })
    services = await (await import('@heddle/fabric')).serveConfigured(nodes)
    if (where === 'from a client process') client = await createNetworkFromFile(project.file, { only: [] })
    administrator = where === 'from the CLI' ? byCommands(project) : inCode(client ?? nodes)
    isLossy = true
  })

  afterAll(async () => {
    for (const each of [client, services, nodes, project]) await each?.[Symbol.asyncDispose]()
  })

  it('a config update reports its block, and a repetition changes nothing', async () => {
    const block = nodes.orderers[0]!.height('main')
    const effect = await effectOf(async () => expect(await administrator.setBatchTimeout(777)).toBe(block))
    expect(effect).toEqual({ lost: 1, blocks: 1 })
    expect(nodes.channel('main').config.ordering.batchTimeout).toBe(777)
    const repeated = () => expect(administrator.setBatchTimeout(777)).rejects.toThrow(/the configurations are equal/)
    expect(await effectOf(repeated)).toEqual({ lost: 0, blocks: 0 })
  })

  it('a definition is approved and committed, and initialized once', async () => {
    expect(await effectOf(administrator.requireInit)).toMatchObject({ lost: 3 })
    expect(await effectOf(administrator.requireInit)).toEqual({ lost: 0, blocks: 0 })
    const inits = () => nodes.gateway('Org1').contract('store').evaluate('get', 'inits')
    await expect(inits()).rejects.toThrow(/not initialized|has not been initialized/)

    // Init is an ordinary transaction, whose caller is told that its outcome is unknown.
    const init = () => administrator.init().catch((error: Error) => expect(error.message).toMatch(/not known|is unknown/))
    expect(await effectOf(init)).toEqual({ lost: 1, blocks: 1 })
    expect(await effectOf(() => expect(administrator.init()).rejects.toThrow(/already initialized/))).toEqual({
      lost: 0,
      blocks: 0,
    })
    expect(Buffer.from(await inits()).toString()).toBe('x')
  })

  it('a migration completes, a repetition changes nothing, and updates go on', async () => {
    expect(await effectOf(administrator.migrate)).toMatchObject({ blocks: 3 })
    expect(nodes.channel('main').config.ordering).toMatchObject({ consensusType: 'etcdraft', maintenance: false })
    expect(await effectOf(administrator.migrate)).toEqual({ lost: 0, blocks: 0 })
    expect(await effectOf(() => administrator.setBatchTimeout(888))).toEqual({ lost: 1, blocks: 1 })
  })
})
