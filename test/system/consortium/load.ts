import { setTimeout as pause } from 'node:timers/promises'
import type { ChannelClient, Proposal, Transaction } from '@heddle/client'
import { connectTo, type NetworkClient } from '../../../packages/cli/dist/network/client.js'
import { eventually } from '../support/eventually.ts'

/** The pause between two transactions of one loop, which leaves a small machine time for the commands. */
const PAUSE_MS = 400
const CALL_TIMEOUT_MS = 60_000

/** Returns the proposal that writes a new key. The key begins with the client's MSP ID. */
type Propose = (channel: ChannelClient, key: string, signal: AbortSignal) => Proposal

export interface Failure {
  /** The organization of the client. */
  readonly mspId: string
  readonly error: Error & { readonly code?: string; readonly duty?: string }
}

/** Calls the guide's contract. The status of each order is its key. */
const putOrder: Propose = (channel, key, signal) =>
  channel.contract('orders').newProposal('put', { arguments: [JSON.stringify({ id: key, status: key })], signal })

/** Clients that each write new keys through their own organization's peer, with the client of the commands. */
export class Load {
  /** The keys whose transactions were reported as valid. */
  readonly acknowledged: string[] = []
  /** The keys whose transactions were reported as durably ordered, even if their status never arrived. */
  readonly ordered: string[] = []
  /** Every transaction that was submitted, whatever became of it, by its key. */
  readonly submitted = new Map<string, Transaction>()
  /** Transactions that failed or whose outcome stayed unknown, as they do while a migration pauses writes. */
  readonly failures: Failure[] = []
  private readonly counts = new Map<string, number>()
  private readonly clients: NetworkClient[] = []
  private readonly loops: Promise<void>[] = []
  private readonly propose: Propose
  private readonly loopsPerClient: number
  private keys = 0
  private isStopped = false

  constructor(propose = putOrder, loopsPerClient = 1) {
    this.propose = propose
    this.loopsPerClient = loopsPerClient
  }

  /** @param config the network.yaml of the client's organization */
  async start(config: string): Promise<void> {
    const client = await connectTo({ config })
    this.clients.push(client)
    this.counts.set(client.mspId, 0)
    for (let i = 0; i < this.loopsPerClient; i++) this.loops.push(this.run(client))
  }

  /** Resolves when each client has committed a transaction that it began after this call. */
  async progress(): Promise<void> {
    const before = new Map(this.counts)
    await eventually('each client commits again', async () => {
      if ([...before].every(([mspId, count]) => this.counts.get(mspId)! > count + this.loopsPerClient)) return
      throw this.failures.at(-1)?.error ?? new Error('no transaction ends')
    })
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all(this.loops)
    for (const client of this.clients.splice(0)) client[Symbol.dispose]()
  }

  private async run({ gateway, channel, mspId }: NetworkClient): Promise<void> {
    while (!this.isStopped) {
      const key = `${mspId}-${this.keys++}`
      const signal = AbortSignal.timeout(CALL_TIMEOUT_MS)
      try {
        const endorsed = await this.propose(gateway.channel(channel), key, signal).endorse()
        this.submitted.set(key, endorsed)
        const commit = await endorsed.submit()
        this.ordered.push(key)
        const { successful, code } = await commit.getStatus()
        if (!successful) throw new Error(`${key} is invalid with code ${code}`)
        this.acknowledged.push(key)
        this.counts.set(mspId, this.counts.get(mspId)! + 1)
      } catch (error) {
        this.failures.push({ mspId, error: error as Failure['error'] })
      }
      await pause(PAUSE_MS)
    }
  }
}
