import { createGateway } from '@heddle/client/host'
import { HeddleError } from '@heddle/sdk'
import { Load } from '../support/faults/load.ts'
import { eventually, Halt } from '../support/halt.ts'
import { CHANNEL, MEMBERS, type Node } from './layout.ts'
import type { World } from './world.ts'

const THINK_TIME_MS = 120
const STEP_TIMEOUT_MS = 3_000

/** What a transaction writes to. */
export interface Target {
  readonly chaincode: string
  readonly collection?: 'secrets'
}

/** Clients that submit transactions all the time, and remember those that the orderers have acknowledged. */
export class OperatorLoad extends Load {
  private readonly world: World
  private readonly ordered = new Set<string>()
  private attempts = 0

  constructor(world: World) {
    super({ loops: 1, tolerates: 'none', pauseMs: THINK_TIME_MS })
    this.world = world
    for (const member of MEMBERS) {
      let count = 0
      this.add(member, async () => {
        const node = world.peers.find(({ organization, peer }) => organization === member && peer !== undefined)
        const target: Target = { chaincode: 'notes', ...(++count % 3 === 0 && { collection: 'secrets' }) }
        if (node !== undefined) await this.attempt(node, target).catch((error: unknown) => world.track(Promise.reject(error)))
      })
    }
  }

  /**
   * Submits a transaction through the gateway of a peer, and returns why it has not committed; undefined if it has.
   *
   * @param timeout of each of its three steps, in milliseconds
   * @throws Halt if the client gets an error without a code
   */
  async attempt({ name, peer, organization }: Node, target: Target, timeout = STEP_TIMEOUT_MS): Promise<string | undefined> {
    if (peer === undefined) return `${name} is down`
    const timeouts = { endorse: timeout, submit: timeout, commitStatus: timeout }
    const gateway = createGateway(peer.host.gateway, this.world.layout.client(organization), { channel: CHANNEL, timeouts })
    try {
      const [contract, key] = [gateway.contract(target.chaincode), `k${++this.attempts}`]
      const proposal = target.collection
        ? contract.newProposal('hide', { arguments: [key], transient: { value: 'v' } })
        : contract.newProposal('put', key)
      const transaction = await proposal.endorse()
      const commit = await transaction.submit()
      this.ordered.add(transaction.getTransactionId())
      const { status } = await commit.getStatus()
      if (status !== 'VALID') return status
      this.world.count('commits')
      return undefined
    } catch (error) {
      if (error instanceof HeddleError) return `${error.code}: ${error.message}`
      throw new Halt('error', `a client got an error without a code: ${(error as Error).stack}`)
    }
  }

  /** Ends the load, and checks that a peer with the whole chain has each acknowledged transaction of which a copy remained. */
  async checkAcknowledged(): Promise<void> {
    await this.stop()
    const { record, orderers } = this.world
    await eventually('loss', 'an acknowledged transaction is missing', async () => {
      for (const { name } of orderers) {
        const lost = [...this.ordered].find((id) => !record.has(name, id) && !record.isExcused(id))
        if (lost !== undefined) throw new Error(`${name} lacks ${lost}`)
      }
    })
  }
}
