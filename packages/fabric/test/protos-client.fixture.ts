import { createHash, createPrivateKey, randomBytes } from 'node:crypto'
import * as grpc from '@grpc/grpc-js'
import { ChannelHeader } from '@heddle/api/model'
import type { Network } from '@heddle/sdk'
import { signers } from '@hyperledger/fabric-gateway'
import { common, discovery, msp, peer } from '@hyperledger/fabric-protos'

/** An identity that signs with a key of one of the network's organizations. */
export interface SigningIdentity {
  readonly mspId: string
  /** PEM. */
  readonly certificate: string
  /** PKCS#8 PEM. */
  readonly privateKey: string
}

export interface Invocation {
  readonly channel?: string
  readonly chaincode: string
  readonly args: readonly (string | Uint8Array)[]
  readonly as: SigningIdentity
  readonly type?: number
  readonly timestamp?: Date
  /** Signs with another key. */
  readonly forged?: boolean
}

export function identityOf({ mspId, certificate }: SigningIdentity): Uint8Array {
  const identity = new msp.SerializedIdentity()
  identity.setMspid(mspId)
  identity.setIdBytes(Buffer.from(certificate))
  return identity.serializeBinary()
}

/** Signs as Fabric's SDKs do: ECDSA over SHA-256, with low S. */
export function signature({ privateKey }: Pick<SigningIdentity, 'privateKey'>, message: Uint8Array): Promise<Uint8Array> {
  return signers.newPrivateKeySigner(createPrivateKey(privateKey))(createHash('sha256').update(message).digest())
}

/** Builds a signed proposal from Fabric's own protobuf messages. */
export async function signedProposal(invocation: Invocation): Promise<peer.SignedProposal> {
  const { channel = '', chaincode, args, as, type = common.HeaderType.ENDORSER_TRANSACTION, forged = false } = invocation
  const creator = identityOf(as)
  const nonce = randomBytes(24)
  const chaincodeId = new peer.ChaincodeID()
  chaincodeId.setName(chaincode)
  const extension = new peer.ChaincodeHeaderExtension()
  extension.setChaincodeId(chaincodeId)
  const channelHeader = new common.ChannelHeader()
  channelHeader.setType(type)
  channelHeader.setChannelId(channel)
  channelHeader.setTxId(createHash('sha256').update(nonce).update(creator).digest('hex'))
  channelHeader.setExtension$(extension.serializeBinary())
  const signatureHeader = new common.SignatureHeader()
  signatureHeader.setCreator(creator)
  signatureHeader.setNonce(nonce)
  const header = new common.Header()
  // The package does not export its Timestamp class.
  const timestamp = { seconds: Math.floor((invocation.timestamp ?? new Date()).getTime() / 1000), nanos: 0 }
  header.setChannelHeader(ChannelHeader.encode({ ...ChannelHeader.decode(channelHeader.serializeBinary()), timestamp }))
  header.setSignatureHeader(signatureHeader.serializeBinary())
  const input = new peer.ChaincodeInput()
  input.setArgsList(args.map((arg) => Buffer.from(arg)))
  const spec = new peer.ChaincodeSpec()
  spec.setChaincodeId(chaincodeId)
  spec.setInput(input)
  const invoked = new peer.ChaincodeInvocationSpec()
  invoked.setChaincodeSpec(spec)
  const payload = new peer.ChaincodeProposalPayload()
  payload.setInput(invoked.serializeBinary())
  const proposal = new peer.Proposal()
  proposal.setHeader(header.serializeBinary())
  proposal.setPayload(payload.serializeBinary())
  const bytes = proposal.serializeBinary()
  const signed = new peer.SignedProposal()
  signed.setProposalBytes(bytes)
  signed.setSignature(await signature(as, forged ? Buffer.from('something else') : bytes))
  return signed
}

/** A client for one peer or orderer, based on Fabric's own service definitions. */
export class ProtosClient {
  private readonly endorser: peer.EndorserClient
  private readonly discoverer: discovery.DiscoveryClient
  private readonly raw: grpc.Client

  constructor(address: string, credentials = grpc.credentials.createInsecure(), options: grpc.ClientOptions = {}) {
    this.endorser = new peer.EndorserClient(address, credentials, options)
    this.discoverer = new discovery.DiscoveryClient(address, credentials, options)
    this.raw = new grpc.Client(address, credentials, options)
  }

  async processProposal(invocation: Invocation): Promise<peer.ProposalResponse> {
    const proposal = await signedProposal(invocation)
    return new Promise((resolve, reject) => {
      this.endorser.processProposal(proposal, (error, response) => (error === null ? resolve(response!) : reject(error)))
    })
  }

  discover(request: discovery.SignedRequest): Promise<discovery.Response> {
    return new Promise((resolve, reject) => {
      this.discoverer.discover(request, (error, response) => (error === null ? resolve(response!) : reject(error)))
    })
  }

  /** Makes a unary call with arbitrary bytes. */
  unary(path: string, request: Uint8Array): Promise<Uint8Array> {
    const asIs = (bytes: Uint8Array): Buffer => Buffer.from(bytes)
    return new Promise((resolve, reject) => {
      this.raw.makeUnaryRequest<Uint8Array, Uint8Array>(path, asIs, asIs, request, (error, response) =>
        error === null ? resolve(response!) : reject(error),
      )
    })
  }

  close(): void {
    this.endorser.close()
    this.discoverer.close()
    this.raw.close()
  }
}

/**
 * Builds a discovery request.
 *
 * @param tlsCertificate the client's TLS certificate in DER
 */
export async function discoveryRequest(
  as: SigningIdentity,
  queries: readonly discovery.Query[],
  { forged = false, tlsCertificate }: { forged?: boolean; tlsCertificate?: Uint8Array } = {},
): Promise<discovery.SignedRequest> {
  const authentication = new discovery.AuthInfo()
  authentication.setClientIdentity(identityOf(as))
  if (tlsCertificate !== undefined) authentication.setClientTlsCertHash(createHash('sha256').update(tlsCertificate).digest())
  const request = new discovery.Request()
  request.setAuthentication(authentication)
  request.setQueriesList([...queries])
  const payload = request.serializeBinary()
  const signed = new discovery.SignedRequest()
  signed.setPayload(payload)
  signed.setSignature(await signature(as, forged ? Buffer.from('something else') : payload))
  return signed
}

export function memberOf(network: Network, organization: string, name = 'client'): SigningIdentity {
  return network.organization(organization).identity(name)
}
