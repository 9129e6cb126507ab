import type { Signer } from '@heddle/api/identity'
import { utf8Bytes } from '@heddle/api/ledger'
import {
  AliveMessage,
  bool,
  bytes,
  embed,
  GossipEnvelope,
  GossipMessage,
  GossipTag,
  message,
  repeated,
  SerializedIdentity,
  StateInfo,
  sha256,
  string,
  uint64,
} from '@heddle/api/model'

/** The state that a peer reports on a channel for endorsement planning. Clients receive it as signed Fabric gossip messages. */
export interface PeerState {
  /** The number of committed blocks. */
  readonly height: number
  /**
   * The chaincodes that the peer can run: committed, approved by its organization, and installed. `isDown`, which is not signed, marks those
   * whose server or process does not run now. `_lifecycle` has no `sequence`.
   */
  readonly chaincodes: readonly {
    readonly name: string
    readonly version: string
    readonly sequence?: number
    readonly isDown?: boolean
  }[]
  /** A serialized gossip.Envelope with an AliveMessage. */
  readonly membershipInfo: Uint8Array
  /** A serialized gossip.Envelope with a StateInfo. */
  readonly stateInfo: Uint8Array
  /** The CA certificate of the peer's TLS certificate in PEM, or empty if the peer uses plain text. */
  readonly tlsAuthority: string
  /** The peer's worst problem on the channel, in a few words. It is not signed. */
  readonly problem?: string | undefined
}

/** The endpoint at which a peer serves clients. */
export interface PublicEndpoint {
  /** host:port */
  readonly address: string
  /** The CA certificate of its TLS certificate, in PEM. */
  readonly tlsAuthority?: string
}

const Chaincode = message('heddle.RunningChaincode', {
  name: string(1),
  version: string(2),
  isDown: bool(3),
  sequence: uint64(4),
})
const State = message('heddle.PeerState', {
  height: uint64(1),
  chaincodes: repeated(embed(2, Chaincode)),
  membershipInfo: bytes(3),
  stateInfo: bytes(4),
  tlsAuthority: string(5),
  problem: string(6),
})

export function encodePeerState(state: PeerState): Uint8Array {
  return State.encode({ ...state, chaincodes: [...state.chaincodes], problem: state.problem ?? '' })
}

/** @throws DecodeError */
export function decodePeerState(encoded: Uint8Array): PeerState {
  const state = State.decode(encoded)
  const chaincodes = state.chaincodes.map((each) => ({ ...each, sequence: Number(each.sequence) }))
  return { ...state, chaincodes, height: Number(state.height), problem: state.problem || undefined }
}

/** Returns the chaincode with which a peer runs a definition, if it has one. */
export function findRunning(
  chaincodes: PeerState['chaincodes'],
  { name, version, sequence }: { readonly name: string; readonly version: string; readonly sequence: number },
): PeerState['chaincodes'][number] | undefined {
  return chaincodes.find((each) => each.name === name && (each.sequence ? each.sequence === sequence : each.version === version))
}

/** Builds and signs a peer's state. `started` (the peer's start time) and `now` are in milliseconds since the epoch. */
export async function signedPeerState(
  facts: Pick<PeerState, 'height' | 'chaincodes'> & {
    readonly channel: string
    readonly endpoint: PublicEndpoint | undefined
    readonly metadata?: Uint8Array
  },
  signer: Signer,
  { started, now }: { readonly started: number; readonly now: number },
): Promise<PeerState> {
  const { height, chaincodes, channel, endpoint } = facts
  const pkiId = pkiIdOf(signer.identity)
  const timestamp = { incNum: BigInt(started) * 1_000_000n, seqNum: BigInt(now) * 1_000_000n }
  const membership = { endpoint: endpoint?.address ?? '', pkiId, metadata: facts.metadata }
  const alive = AliveMessage.create({ membership, timestamp, identity: signer.identity })
  // Fabric gives the sequence as the version, because an upgrade need not change the version (core/chaincode/lifecycle/cache.go).
  const reported = chaincodes.map(({ name, version, sequence }) => ({ name, version: `${sequence || version}` }))
  const properties = { ledgerHeight: height, chaincodes: reported }
  const channelMAC = sha256(pkiId, utf8Bytes(channel))
  const stateInfo = StateInfo.create({ timestamp, pkiId, channelMAC, properties })
  const [membershipInfo, info] = await Promise.all([
    signedEnvelope(GossipMessage.encode({ tag: GossipTag.EMPTY, aliveMsg: alive }), signer),
    signedEnvelope(GossipMessage.encode({ tag: GossipTag.CHAN_OR_ORG, stateInfo }), signer),
  ])
  return { height, chaincodes, membershipInfo, stateInfo: info, tlsAuthority: endpoint?.tlsAuthority ?? '' }
}

/** Returns Fabric's PKI-ID: the SHA-256 hash of the MSP ID and certificate. */
export function pkiIdOf(identity: Uint8Array): Uint8Array {
  const { mspid, idBytes } = SerializedIdentity.decode(identity)
  return sha256(utf8Bytes(mspid), idBytes)
}

async function signedEnvelope(payload: Uint8Array, signer: Signer): Promise<Uint8Array> {
  return GossipEnvelope.encode({ payload, signature: await signer.sign(payload) })
}
