import { randomBytes, randomInt } from 'node:crypto'
import { connectFabricClient } from './fabric-client.ts'
import type { Journal } from './journal.ts'
import { CHAINCODE, type Endpoint, type SoakNetwork } from './network.ts'
import { pace } from './pace.ts'

/** The calls in each round of the load. The count is odd, so that each kind alternates between the two client libraries. */
const MIX = ['create', 'owned', 'quote', 'create', 'read', 'transfer', 'owned', 'create', 'price', 'quote', 'transfer'] as const
/** How long a connection of Fabric's client is used. Replacing it reveals what the peers keep of closed connections. */
const SESSION_MS = 20_000
/** Keeps conflicts rare at the start, when few assets exist. */
const MIN_KEYS = 1000
export const OWNERS = 50

/** What the proposals of Heddle's and Fabric's client have in common. */
interface Proposal {
  evaluate(): Promise<unknown>
  getTransactionId(): string
  endorse(): Promise<{ submit(): Promise<{ getStatus(): Promise<{ readonly code: number }> }> }>
}

type Propose = (fcn: string, args: string[], transient: Record<string, string>) => Proposal

/**
 * Sends a mix of writes, private writes, reads and indexed queries at a fixed rate. Half of them use Heddle's client. The
 * others use Fabric's, which also listens for events and moves from peer to peer.
 */
export class MixedLoad {
  /** The number of chaincode events received. */
  events = 0
  private readonly network: SoakNetwork
  private readonly journal: Journal
  private calls = 0
  private assets = 0

  constructor(network: SoakNetwork, journal: Journal) {
    this.network = network
    this.journal = journal
  }

  /** Runs until the signal aborts, and waits for the calls in flight. */
  async run(perSecond: number, signal: AbortSignal): Promise<void> {
    const { endpoints } = this.network
    let previous = Promise.resolve()
    for (let i = 0; !signal.aborted; i++) {
      const timeout = AbortSignal.timeout(SESSION_MS)
      const ended = AbortSignal.any([signal, timeout])
      // The next session starts on time, even if this one still waits for answers.
      previous = Promise.all([previous, this.session(endpoints[i % endpoints.length]!, perSecond, ended)]).then(() => {})
      await new Promise((resolve) => ended.addEventListener('abort', resolve))
    }
    await previous
  }

  private async session(endpoint: Endpoint, perSecond: number, signal: AbortSignal): Promise<void> {
    using fabric = connectFabricClient(endpoint)
    const own = this.network.client.gateway(endpoint.user.mspId.replace('MSP', '')).contract(CHAINCODE)
    const clients: Propose[] = [
      (fcn, args, transient) => own.newProposal(fcn, ...args, { transient }),
      (fcn, args, transientData) => fabric.channel.getContract(CHAINCODE).newProposal(fcn, { arguments: args, transientData }),
    ]
    const events = await fabric.channel.getChaincodeEvents(CHAINCODE)
    const listening = (async () => {
      for await (const _event of events) this.events++
    })().catch((error: unknown) => signal.aborted || this.journal.failed('events', error))
    await pace(perSecond, signal, () => this.call(clients[this.calls % 2]!, MIX[this.calls++ % MIX.length]!))
    events.close()
    await listening
  }

  private async call(propose: Propose, kind: (typeof MIX)[number]): Promise<void> {
    const { journal } = this
    const args = [
      `asset${kind === 'create' ? this.assets++ : randomInt(Math.max(this.assets, MIN_KEYS))}`,
      `owner${randomInt(OWNERS)}`,
    ]
    const isQuery = kind === 'read' || kind === 'price' || kind === 'owned'
    const startedAt = performance.now()
    let step = isQuery ? 'evaluate' : 'endorse'
    try {
      const proposal = propose(kind, args, kind === 'quote' ? { price: randomBytes(64).toString('hex') } : {})
      if (isQuery) await proposal.evaluate()
      else {
        const transaction = await proposal.endorse()
        step = 'submit'
        const commit = await transaction.submit()
        journal.ordered(proposal.getTransactionId())
        step = 'status'
        journal.validated(proposal.getTransactionId(), (await commit.getStatus()).code)
      }
      journal.completed(isQuery ? 'query' : 'submit', performance.now() - startedAt)
    } catch (error) {
      journal.failed(step, error)
    }
  }
}
