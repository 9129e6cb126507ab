// The load generator of `bench processes`, which uses only Fabric's gRPC services. The parent process controls it by IPC
// messages.

import { randomFillSync } from 'node:crypto'
import process from 'node:process'
import { GatewayRoute } from './gateway-route.ts'
import { Http2Client } from './http2-client.ts'
import {
  type Endorsed,
  type Member,
  memberOf,
  proposalMaker,
  readBroadcast,
  readEndorsement,
  readFilteredBlock,
  type SignedProposal,
  seek,
  transaction,
} from './transaction-bytes.ts'

export interface Target {
  readonly host: string
  readonly port: number
  readonly servername: string
  /** The TLS CA certificate, in PEM. */
  readonly ca: string
}

export interface LoadPlan {
  readonly channel: string
  readonly chaincode: string
  readonly peers: readonly Target[]
  readonly orderers: readonly Target[]
  /** Whether each envelope goes to all orderers, as on a BFT channel. Otherwise the orderers take turns. */
  readonly sendsToAll: boolean
  readonly mspId: string
  readonly certificate: string
  readonly privateKey: string
}

/** A request to run `count` transactions at a given concurrency. */
export interface LoadCommand {
  readonly count: number
  readonly concurrency: number
  readonly prefix: string
}

/** The latency of each transaction and the total duration, in milliseconds. */
export interface LoadResult {
  readonly milliseconds: number
  readonly latencies: readonly number[]
  /** For each peer, how many transactions of its whole ledger have each validation code. Only a client without a gateway knows. */
  readonly ledgers?: readonly Readonly<Record<number, number>>[] | undefined
}

export type LoadRequest =
  | { readonly plan: LoadPlan; readonly throughGateway: boolean }
  | { readonly order: LoadCommand }
  | { readonly exclude: number }
  /** Reads these keys on every peer. The answer lists those whose value is missing on any peer. */
  | { readonly read: readonly string[] }

/** A way to get a transaction committed. */
interface Route {
  readonly ledgers?: LoadResult['ledgers']
  /** Calls `done` when the transaction is VALID, and `fail` otherwise. */
  submit(proposal: SignedProposal, done: () => void): void
}

type Broadcast = (txId: string, envelope: Uint8Array) => void

const VALUE_BYTES = 256
const SUCCESS = 200
/** An overloaded orderer asks for a pause, which counts toward the transaction's latency. */
const RETRY_MS = 100
const VALID = 0
const PUT = Buffer.from('put')
const GET = Buffer.from('get')

/** Fails the current run. */
let fail: (message: string) => void = () => {}

/** Every peer endorses, the client broadcasts, and every peer reports the transaction in a filtered block. */
class DirectRoute implements Route {
  readonly ledgers: Record<number, number>[] = []
  private readonly peers: readonly Http2Client[]
  /** One function for each open broadcast stream. */
  private readonly orderers: Broadcast[]
  private readonly sendsToAll: boolean
  private readonly member: Member
  private sent = 0
  private readonly open = new Map<string, { seen: number; done: () => void }>()

  constructor(plan: LoadPlan, member: Member, peers: readonly Http2Client[], orderers: readonly Http2Client[]) {
    this.peers = peers
    this.member = member
    this.sendsToAll = plan.sendsToAll
    this.orderers = orderers.map((orderer) => this.openBroadcast(orderer))
    for (const peer of peers) {
      const ledger: Record<number, number> = {}
      this.ledgers.push(ledger)
      const send = peer.open('/protos.Deliver/DeliverFiltered', {
        message: (bytes) =>
          readFilteredBlock(bytes, (txId, code) => {
            ledger[code] = (ledger[code] ?? 0) + 1
            this.committed(txId, code)
          }),
        ended: (trailers) => fail(`a peer ended the stream of blocks: ${trailers?.toString('latin1')}`),
      })
      send(seek(plan.channel, 0, member))
    }
  }

  /** Stops sending to an orderer that is about to be killed. */
  exclude(orderer: number): void {
    this.orderers.splice(orderer, 1)
  }

  /** Returns whether every peer's chaincode answers with a value of the load's size. */
  async hasValue({ bytes }: SignedProposal): Promise<boolean> {
    const ask = (peer: Http2Client) =>
      new Promise<Buffer | undefined>((resolve) => peer.call('/protos.Endorser/ProcessProposal', bytes, resolve))
    const answers = await Promise.all(this.peers.map(ask))
    return answers.every((answer) => answer !== undefined && readEndorsement(answer).result.length === VALUE_BYTES)
  }

  private openBroadcast(orderer: Http2Client): Broadcast {
    // The orderer responds in the order of sending.
    const unanswered = new Map<number, Parameters<Broadcast>>()
    let [sent, answered] = [0, 0]
    const send = orderer.open('/orderer.AtomicBroadcast/Broadcast', {
      message: (bytes) => {
        const { status, info } = readBroadcast(bytes)
        const [txId, envelope] = unanswered.get(answered)!
        unanswered.delete(answered++)
        if (info.startsWith('ORDERER_OVERLOADED')) setTimeout(broadcast, RETRY_MS, txId, envelope)
        else if (status !== SUCCESS) fail(`the orderer answered ${status} to ${txId}: ${info}`)
      },
      ended: (trailers) => {
        if (this.orderers.includes(broadcast)) fail(`the orderer ended the stream: ${trailers?.toString('latin1')}`)
      },
    })
    const broadcast: Broadcast = (txId, envelope) => {
      unanswered.set(sent++, [txId, envelope])
      send(envelope)
    }
    return broadcast
  }

  submit(proposal: SignedProposal, done: () => void): void {
    const { peers, member } = this
    const endorsed = new Array<Endorsed>(peers.length)
    let left = peers.length
    peers.forEach((peer, index) => {
      peer.call('/protos.Endorser/ProcessProposal', proposal.bytes, (answer, trailers) => {
        if (answer === undefined) {
          fail(`a peer refused to endorse: ${trailers?.toString('latin1')}`)
          return
        }
        const one = readEndorsement(answer)
        endorsed[index] = one
        if (one.status !== SUCCESS) fail(`a peer answered ${one.status}: ${one.message}`)
        else if (--left === 0) this.order(proposal, endorsed, done, member)
      })
    })
  }

  private order(proposal: SignedProposal, endorsed: readonly Endorsed[], done: () => void, { key }: Member): void {
    if (endorsed.some(({ payload }) => !payload.equals(endorsed[0]!.payload))) {
      fail('the peers disagree')
      return
    }
    this.open.set(proposal.txId, { seen: 0, done })
    const envelope = transaction(proposal, endorsed, key)
    const { orderers } = this
    for (const broadcast of this.sendsToAll ? orderers : [orderers[this.sent++ % orderers.length]!])
      broadcast(proposal.txId, envelope)
  }

  private committed(txId: string, code: number): void {
    const waiting = this.open.get(txId)
    if (waiting === undefined) return
    if (code !== VALID) fail(`transaction ${txId} has code ${code}`)
    if (++waiting.seen < this.peers.length) return
    this.open.delete(txId)
    waiting.done()
  }
}

type Propose = ReturnType<typeof proposalMaker>

function run(route: Route, propose: Propose, { count, concurrency, prefix }: LoadCommand): Promise<LoadResult> {
  const latencies = new Array<number>(count)
  const started = performance.now()
  let next = 0
  let done = 0
  return new Promise((resolve, reject) => {
    fail = (message) => reject(new Error(message))
    const begin = (): void => {
      const index = next++
      const from = performance.now()
      route.submit(propose(PUT, Buffer.from(`${prefix}${index}`), randomFillSync(Buffer.allocUnsafe(VALUE_BYTES))), () => {
        const now = performance.now()
        latencies[index] = now - from
        if (++done === count) resolve({ milliseconds: now - started, latencies, ledgers: route.ledgers })
        else if (next < count) begin()
      })
    }
    while (next < Math.min(concurrency, count)) begin()
  })
}

const connect = ({ host, port, ca, servername }: Target): Promise<Http2Client> =>
  Http2Client.connect(host, port, { ca, servername })

async function openRoute(plan: LoadPlan, member: Member, throughGateway: boolean): Promise<Route> {
  if (throughGateway) {
    const gateway = new GatewayRoute(plan.channel, member, await connect(plan.peers[0]!))
    return {
      submit: (proposal, done) =>
        gateway.submit(proposal, (outcome) => (outcome === VALID ? done() : fail(`transaction ${proposal.txId}: ${outcome}`))),
    }
  }
  return new DirectRoute(plan, member, await Promise.all(plan.peers.map(connect)), await Promise.all(plan.orderers.map(connect)))
}

let route: Route
let propose: Propose
process.on('message', async (request: LoadRequest) => {
  try {
    if ('order' in request) {
      process.send!({ result: await run(route, propose, request.order) })
      return
    }
    if ('read' in request) {
      const missing: string[] = []
      for (const key of request.read)
        if (!(await (route as DirectRoute).hasValue(propose(GET, Buffer.from(key), Buffer.alloc(0))))) missing.push(key)
      process.send!({ missing })
      return
    }
    if ('exclude' in request) (route as DirectRoute).exclude(request.exclude)
    else {
      const { plan, throughGateway } = request
      const member = memberOf(plan)
      propose = proposalMaker(plan.channel, plan.chaincode, member)
      route = await openRoute(plan, member, throughGateway)
    }
    process.send!({ ready: true })
  } catch (error) {
    process.send!({ error: (error as Error).message })
  }
})
// The process stays alive while the parent can send commands.
process.channel?.ref()
