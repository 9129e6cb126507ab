import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Signer } from '@heddle/api/identity'
import { pemBlock } from '@heddle/api/internal/model/pem'
import {
  ChaincodeHeaderExtension,
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  type ChaincodeSpec,
  ChaincodeSpecType,
  ChannelHeader,
  Envelope,
  Header,
  HeaderType,
  Payload,
  Proposal,
  ProposedTransaction,
  SignatureHeader,
  SignedProposal,
  transactionId,
} from '@heddle/api/model'
import { type ClientIdentity } from '@heddle/client'
import type { Endorser } from '@heddle/core'
import type { OrderingHost } from '@heddle/core/internal/order/ordering-host'
import { CertificateAuthority } from '@heddle/identity-x509'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { createNetwork, type Network, type NetworkOptions, seededRandom, serializeIdentity, systemClock } from '@heddle/sdk'
import { verifyFolder } from '@heddle/sdk/admin'
import { expect } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'
import { componentsOf } from '../support/network-components.ts'

export const random = seededRandom('bad input')

/**
 * Starts an in-memory network: two organizations with one peer each, one orderer, and the chaincode `asset`, which both
 * must endorse.
 */
export function startNetwork(options: Partial<NetworkOptions> = {}): Promise<Network> {
  return createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    log: { level: 'silent' },
    ...options,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH }, ...options.chaincodes },
  })
}

/** An identity with a certificate and a key, trusted or not. */
export interface Actor {
  readonly mspId: string
  readonly identity: Uint8Array
  readonly sign: (message: Uint8Array) => Uint8Array
}

const provider = new X509IdentityProvider(new InlineSignaturePool())

function actor(mspId: string, { certificate, privateKey }: { certificate: string; privateKey: string | undefined }): Actor {
  const identity = serializeIdentity(mspId, certificate)
  const signer: Signer = provider.signer(identity, pemBlock(privateKey!).bytes)
  return { mspId, identity, sign: (message) => signer.sign(message) as Uint8Array }
}

/** Enrolls a client in an organization of the network. */
export async function member(network: Network, organization = 'Org1', name = 'mallory'): Promise<Actor> {
  const user = await network.organization(organization).enroll(name)
  return actor(user.mspId, user)
}

/** Returns an identity that the organization's own CA issues with these arguments. */
export function issued(network: Network, organization: string, ...rules: Parameters<CertificateAuthority['issue']>): Actor {
  const { authority, mspId } = network.organization(organization)
  return actor(mspId, authority.issue(...rules))
}

/** Returns an identity from an untrusted CA that claims to belong to an MSP. */
export function untrusted(mspId = 'Org1MSP', name = 'ca.org1', role: 'client' | 'admin' | 'peer' | 'orderer' = 'client'): Actor {
  const authority = CertificateAuthority.createRoot(
    { commonName: name, organization: 'Org1' },
    { clock: systemClock, random: random.fork(`${mspId}${name}${role}`) },
  )
  return actor(mspId, authority.issue({ enrollmentId: 'untrusted', role }))
}

/** The fields in which a proposal deviates from a well-formed one. */
export interface Deviations {
  readonly channel?: string
  readonly chaincode?: string
  readonly specChaincode?: string
  readonly args?: readonly (string | Uint8Array)[]
  readonly txId?: string
  readonly nonce?: Uint8Array
  readonly type?: number
  readonly epoch?: number
  readonly timestamp?: { readonly seconds: number; readonly nanos: number } | undefined
  readonly transient?: ReadonlyMap<string, Uint8Array>
  readonly channelHeader?: Uint8Array
  readonly signatureHeader?: Uint8Array
  readonly header?: Uint8Array
  readonly extension?: Uint8Array
  readonly input?: Uint8Array
  readonly payload?: Uint8Array
  readonly spec?: Partial<ChaincodeSpec>
}

/** Encodes a proposal. Each field can be overridden. */
export function proposalBytes(creator: Uint8Array, other: Deviations = {}): Uint8Array {
  const nonce = other.nonce ?? random.bytes(24)
  const chaincode = other.chaincode ?? 'asset'
  const channelHeader =
    other.channelHeader ??
    ChannelHeader.encode({
      type: other.type ?? HeaderType.ENDORSER_TRANSACTION,
      timestamp: 'timestamp' in other ? other.timestamp : { seconds: Math.floor(Date.now() / 1000), nanos: 0 },
      channelId: other.channel ?? 'main',
      txId: other.txId ?? transactionId(nonce, creator),
      epoch: other.epoch ?? 0,
      extension: other.extension ?? ChaincodeHeaderExtension.encode({ chaincodeId: { name: chaincode } }),
    })
  const input =
    other.input ??
    ChaincodeInvocationSpec.encode({
      chaincodeSpec: {
        type: ChaincodeSpecType.NODE,
        chaincodeId: { name: other.specChaincode ?? chaincode },
        input: { args: (other.args ?? ['put', 'key', 'value']).map((each) => Buffer.from(each as string)) },
        ...other.spec,
      },
    })
  return Proposal.encode({
    header:
      other.header ??
      Header.encode({ channelHeader, signatureHeader: other.signatureHeader ?? SignatureHeader.encode({ creator, nonce }) }),
    payload: other.payload ?? ChaincodeProposalPayload.encode({ input, transientMap: new Map(other.transient ?? []) }),
  })
}

/** Returns a serialized SignedProposal that its creator has signed. */
export function signedProposal(by: Actor, other: Deviations = {}): Uint8Array {
  const bytes = proposalBytes(by.identity, other)
  return SignedProposal.encode({ proposalBytes: bytes, signature: by.sign(bytes) })
}

/** Returns a signed envelope with any payload. */
export function signedEnvelope(by: Actor, payload: Uint8Array): Uint8Array {
  return Envelope.encode({ payload, signature: by.sign(payload) })
}

/** Encodes the payload of an envelope. Each field can be overridden. */
export function payloadOf(creator: Uint8Array, data: Uint8Array, other: Deviations = {}): Uint8Array {
  const nonce = other.nonce ?? random.bytes(24)
  const channelHeader =
    other.channelHeader ??
    ChannelHeader.encode({
      type: other.type ?? HeaderType.ENDORSER_TRANSACTION,
      channelId: other.channel ?? 'main',
      txId: other.txId ?? transactionId(nonce, creator),
      epoch: other.epoch ?? 0,
    })
  return Payload.encode({
    header: { channelHeader, signatureHeader: other.signatureHeader ?? SignatureHeader.encode({ creator, nonce }) },
    data,
  })
}

/** Encodes the ProposedTransaction that `gateway.newProposal` accepts for offline signing. */
export function proposedTransaction(bytes: Uint8Array, organizations: readonly string[] = [], txId?: string): Uint8Array {
  const header = ChannelHeader.decode(Header.decode(Proposal.decode(bytes).header).channelHeader)
  return ProposedTransaction.encode({
    transactionId: txId ?? header.txId,
    proposal: { proposalBytes: bytes },
    endorsingOrganizations: [...organizations],
  })
}

/** Returns the client identity under which a hand-built proposal goes through a gateway. */
export function client(by: Actor): ClientIdentity {
  return { mspId: by.mspId, identity: by.identity, signer: { sign: (message) => by.sign(message) } }
}

/** Returns a peer's endorser, which accepts SignedProposal bytes as they come off the wire. */
export function endorserOf(network: Network, peer = 'peer0.org1'): Endorser {
  return (componentsOf(network).nodes.peers.get(peer)!.node as unknown as { endorser: Endorser }).endorser
}

/** Returns the orderer's channel host, which accepts Envelope bytes as they come off the wire. */
export function orderingOf(network: Network, channel = 'main'): OrderingHost {
  return componentsOf(network).nodes.orderers.get('orderer0.orderer')!.host(channel)!
}

let honest = 0

/** Asserts that honest clients are served, the peers agree, no channel has halted and nothing is left in flight. */
export async function expectHealthy(network: Network, channel = 'main'): Promise<void> {
  const key = `honest ${honest++}`
  const contract = network.gateway('Org1').channel(channel).contract('asset')
  await contract.submit('put', key, 'served')
  expect(text(await contract.evaluate('get', key))).toBe('served')
  await network.channel(channel).synchronize()
  expect(new Set(network.peers.map((peer) => peer.commitHash(channel))).size).toBe(1)
  const { peers, orderers } = network.status()
  for (const node of [...peers, ...orderers]) for (const each of node.channels) expect(each.halted).toBeUndefined()
  for (const { channels } of orderers) for (const { inFlight } of channels) expect(inFlight).toEqual({ envelopes: 0, bytes: 0 })
  // The gateway reports the first refusal without waiting for the simulations that it started in parallel.
  for (const peer of network.peers) await expect.poll(() => endorserOf(network, peer.name).load, { timeout: 60_000 }).toBe(0)
}

/** Writes the ledger to files and checks it with the offline verifier. */
export async function expectVerified(network: Network, channel = 'main'): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-bad-input-'))
  try {
    for await (const block of network.channel(channel).blocks())
      await writeFile(join(folder, `${String(block.number).padStart(6, '0')}.block`), block.encode())
    const report = await verifyFolder(folder)
    expect(report.firstDifference).toBeNull()
    expect(report).toMatchObject({ verified: true, flagsEqual: true, commitHashEqual: true })
    expect(report.commitHash).toBe(network.peers[0]!.commitHash(channel))
  } finally {
    await rm(folder, { recursive: true })
  }
}

/** Returns the error that a promise rejects with. */
export async function failure(work: Promise<unknown>): Promise<Error & { code?: string; data?: Record<string, unknown> }> {
  try {
    await work
  } catch (error) {
    return error as Error
  }
  throw new Error('expected the promise to reject')
}
