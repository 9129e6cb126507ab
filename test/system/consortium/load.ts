import { setTimeout as pause } from 'node:timers/promises'
import { connectTo, type NetworkClient } from '../../../packages/cli/dist/network/client.js'
import { eventually } from '../support/eventually.ts'

/** The pause between two transactions of one client, which leaves a small machine time for the commands. */
const PAUSE_MS = 400
const CALL_TIMEOUT_MS = 60_000

/** Clients that each write new keys through their own organization's peer, with the client of the commands. */
export class Load {
  /** The keys whose transactions were reported as valid. The status of each order is its key. */
  readonly acknowledged: string[] = []
  /** Transactions that failed or whose outcome stayed unknown, as they do while a migration pauses writes. */
  failures = 0
  private readonly counts = new Map<string, number>()
  private readonly clients: NetworkClient[] = []
  private readonly loops: Promise<void>[] = []
  private lastError: unknown
  private isStopped = false

  /** @param config the network.yaml of the client's organization */
  async start(config: string): Promise<void> {
    const client = await connectTo({ config })
    this.clients.push(client)
    this.counts.set(client.mspId, 0)
    this.loops.push(this.run(client))
  }

  /** Resolves when each client has committed a transaction that it began after this call. */
  async progress(): Promise<void> {
    const before = new Map(this.counts)
    await eventually('each client commits again', async () => {
      if ([...before].every(([mspId, count]) => this.counts.get(mspId)! >= count + 2)) return
      throw this.lastError ?? new Error('no transaction ends')
    })
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all(this.loops)
    for (const client of this.clients.splice(0)) client[Symbol.dispose]()
  }

  private async run({ gateway, channel, mspId }: NetworkClient): Promise<void> {
    const contract = gateway.channel(channel).contract('orders')
    for (let index = 0; !this.isStopped; index++) {
      const key = `${mspId}-${index}`
      const signal = AbortSignal.timeout(CALL_TIMEOUT_MS)
      try {
        const endorsed = await contract
          .newProposal('put', { arguments: [JSON.stringify({ id: key, status: key })], signal })
          .endorse()
        const { successful, code } = await (await endorsed.submit()).getStatus()
        if (!successful) throw new Error(`${key} is invalid with code ${code}`)
        this.acknowledged.push(key)
        this.counts.set(mspId, this.counts.get(mspId)! + 1)
      } catch (error) {
        this.failures++
        this.lastError = error
      }
      await pause(PAUSE_MS)
    }
  }
}
