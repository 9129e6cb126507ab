import { costRefusal } from '@heddle/api/internal/ordering/submission'
import { EnvelopeView } from '@heddle/api/ledger'
import { SeekInfo, StaticCollectionConfig, sha256 } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { RemoteNode, Route, Transport } from '@heddle/api/transport'
import { TransportError } from '@heddle/api/transport'
import { anyOrganization, signaturePolicy } from '@heddle/core/internal/channel/policy/policy-expression'
import { commitHashIn } from '@heddle/core/internal/commit/commit-hash'
import { QUEUED } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { memberOf, refusalOfContents } from '@heddle/core/internal/order/member-of'
import { readCollection } from '@heddle/core/internal/private-data/collections'
import {
  type AnswerInput,
  OFFER,
  PULL,
  Request,
  Response,
  Status,
} from '@heddle/core/internal/private-data/distribution/protocol'
import type { LedgerNode } from '../../directory/channel-nodes.ts'
import type { NetworkDirectory } from '../../directory/network-directory.ts'
import { serveEnvelopes } from '../../rpc/broadcaster.ts'
import { serveEndorser } from '../../rpc/endorser-over-transport.ts'
import { DELIVER } from '../../rpc/orderer-over-transport.ts'
import type { NodeProgress } from '../status/node-progress.ts'
import { serveProgress } from '../status/progress-over-transport.ts'
import type { Bridge, ForeignNode } from './bridge.ts'
import { limitRefusal } from './reached-limits.ts'

export interface BridgeRoutesDeps {
  readonly bridge: Bridge
  readonly directory: NetworkDirectory
  readonly isShared: (channel: string) => boolean
  /** @throws NodeError NODE_STOPPED */
  readonly channel: (name: string) => PeerChannel
}

type Handler = Parameters<Transport['onRequest']>[2]

const NONE = new Uint8Array(0)
const NEVER = new AbortController().signal

/**
 * Answers a peer's calls to Fabric's nodes on their behalf. The gateway, block delivery, private data and the status of a channel thus
 * treat them like any other node. `request` and `stream` return undefined on a channel that is not shared.
 */
export class BridgeRoutes {
  constructor(private readonly deps: BridgeRoutesDeps) {}

  importProblem(...call: Parameters<Bridge['importProblem']>): Promise<string | undefined> {
    return this.deps.bridge.importProblem(...call)
  }

  request(native: Transport, ...call: Parameters<Transport['request']>): Promise<Uint8Array> | undefined {
    const [route, message, signal] = call
    return this.find(route)?.then(({ node, foreign }) => {
      if (foreign === undefined) return native.request(...call)
      const handler = this.handlers(route, node, foreign, signal).get(route.service)
      if (handler === undefined) throw noService(route)
      return handler({ name: native.self, identity: NONE }, message, signal ?? NEVER)
    })
  }

  stream(native: Transport, ...call: Parameters<Transport['stream']>): AsyncIterable<Uint8Array> | undefined {
    const [route, message, signal] = call
    const find = () => this.find(route)
    async function* responses(): AsyncGenerator<Uint8Array> {
      const foreign = (await find())?.foreign
      if (foreign !== undefined && route.service !== DELIVER) throw noService(route)
      yield* foreign?.blocks(SeekInfo.decode(message), signal) ?? native.stream(...call)
    }
    return this.deps.isShared(route.channel) ? responses() : undefined
  }

  private find({ to, channel }: Route) {
    const { bridge, directory, isShared } = this.deps
    const node = isShared(channel) ? directory.listing(to, channel) : undefined
    return node && (async () => ({ node, foreign: await bridge.foreign(node, channel) }))()
  }

  private handlers(
    { to: name, channel }: Route,
    { identity, role }: LedgerNode,
    foreign: ForeignNode,
    signal: AbortSignal | undefined,
  ) {
    const handlers = new Map<string, Handler>()
    const server = {
      onRequest: (service: string, _: string, handler: Handler) => void handlers.set(service, handler),
      withdraw() {},
    }
    const progress = async (): Promise<NodeProgress> => {
      const block = await foreign.newest(signal)
      const end = { height: block.number + 1, blockHash: block.hash(), commitHash: role === 'peer' ? commitHashIn(block) : NONE }
      return { ...end, identity, problem: '', isLeader: false, isFollower: false }
    }
    serveProgress(server, { channel, progress })
    serveEndorser(server, channel, { name, endorserEndpoint: () => foreign })
    serveEnvelopes(server, channel, async (envelope) => {
      await this.checkEnvelope(this.deps.channel(channel), new EnvelopeView(envelope))
      await foreign.broadcast(envelope, signal)
      return QUEUED
    })
    const answer = (service: string, answers: (request: Request) => Promise<AnswerInput[]>) =>
      handlers.set(service, async (_, bytes) => Response.encode({ answers: await answers(Request.decode(bytes)) }))
    answer(OFFER, (request) => push(this.deps.channel(channel), { name, identity }, foreign, request, signal))
    answer(PULL, (request) => pull(foreign, request, signal))
    return handlers
  }

  /** Fabric's orderers would take a transaction that then halts this peer. Only that of a member is worth decoding in full. */
  private async checkEnvelope({ interop: { readOnlyReason }, config, host }: PeerChannel, envelope: EnvelopeView): Promise<void> {
    if (readOnlyReason !== undefined) throw new OrderError('ORDER_FORBIDDEN', readOnlyReason)
    const { creator, payload, signature } = envelope
    memberOf(config, creator, 'sender', host.environment.clock.now())
    if (!(await host.verify(creator, payload, signature)))
      throw new OrderError('ORDER_FORBIDDEN', 'the envelope signature is invalid')
    const refusal =
      costRefusal(envelope.cost, config) ?? refusalOfContents(config, envelope) ?? (await limitRefusal(envelope, config))
    if (refusal !== undefined) throw refusal
  }
}

/** A Heddle peer pulls what it is offered. Pulling in the name of Fabric's peer keeps the decision of who gets values in one place. */
async function push(
  peer: PeerChannel,
  to: RemoteNode,
  foreign: ForeignNode,
  { references, height }: Request,
  signal?: AbortSignal,
): Promise<AnswerInput[]> {
  const answers: AnswerInput[] = []
  while (answers.length < references.length) {
    const rest = references.slice(answers.length)
    const pushes = (await peer.privateData.server.pullFor(to, rest)).map(async ({ status, rwset }, i) => {
      const { namespace, collection: name, txId } = rest[i]!
      const collection = await readCollection(peer.ledger.state, namespace, name)
      if (rwset === undefined || collection === undefined)
        return { status: status === Status.NOT_A_MEMBER ? status : Status.MISSING }
      const memberOrgsPolicy = {
        signaturePolicy: collection.memberPolicy ?? signaturePolicy(anyOrganization(collection.members, 'member')),
      }
      const config = StaticCollectionConfig.create({ ...collection, maximumPeerCount: collection.maxPeerCount, memberOrgsPolicy })
      await foreign.push({ namespace, collection: name, txId, rwset, height: Number(height) }, config, signal)
      return { status: Status.OK }
    })
    answers.push(...(await Promise.all(pushes)))
  }
  return answers
}

async function pull(foreign: ForeignNode, { references }: Request, signal?: AbortSignal): Promise<AnswerInput[]> {
  return (await foreign.pull(references, signal)).map((sets, i) => {
    const { hash } = references[i]!
    const rwset = sets.find((each) => hash.length === 0 || Buffer.compare(sha256(each), hash) === 0)
    return rwset === undefined ? { status: Status.MISSING } : { status: Status.OK, rwset }
  })
}

function noService({ to, service, channel }: Route): TransportError {
  return new TransportError('TRANSPORT_NO_SERVICE', `${to} runs Fabric, which has no ${service}`, { to, service, channel })
}
