import type { ChannelClient, Proposal, Transaction } from '@heddle/client'
import { connectTo } from '../../../packages/cli/dist/network/client.js'
import { Load } from '../support/faults/load.ts'

/** The pause between two transactions of one loop, which leaves a small machine time for the commands. */
const PAUSE_MS = 400
const CALL_TIMEOUT_MS = 60_000

/** Returns the proposal that writes a new key. The key begins with the client's MSP ID. */
type Propose = (channel: ChannelClient, key: string, signal: AbortSignal) => Proposal

/** A load whose clients connect as the commands do, each to its own organization's peer. A key is acknowledged when it is reported as valid. */
export class CommandLoad extends Load {
  /** The keys whose transactions were reported as durably ordered, even if their status never arrived. */
  readonly ordered: string[] = []
  /** Every transaction that was submitted, whatever became of it, by its key. */
  readonly submitted = new Map<string, Transaction>()
  private readonly connections = new DisposableStack()
  private readonly propose: Propose

  constructor(propose: Propose, loops: number) {
    // Transactions fail while a migration pauses writes, or while a required endorser is down.
    super({ loops, tolerates: 'any', pauseMs: PAUSE_MS })
    this.propose = propose
  }

  /** @param config the network.yaml of the client's organization */
  async start(config: string): Promise<void> {
    const { gateway, channel, mspId } = this.connections.use(await connectTo({ config }))
    this.add(mspId, async (key) => {
      const endorsed = await this.propose(gateway.channel(channel), key, AbortSignal.timeout(CALL_TIMEOUT_MS)).endorse()
      this.submitted.set(key, endorsed)
      const commit = await endorsed.submit()
      this.ordered.push(key)
      const { successful, code } = await commit.getStatus()
      if (!successful) throw new Error(`${key} is invalid with code ${code}`)
    })
  }

  override async stop(): Promise<void> {
    await super.stop().finally(() => this.connections.dispose())
  }
}
