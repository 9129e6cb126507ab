import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import * as grpc from '@grpc/grpc-js'
import { loadConfigFile, type NetworkConfig, type Signer, serializeIdentity, validationCodeName } from '@heddle/core'
import { formatAddress, memberPath, organizationPath, readMspFolder, readTlsRoot } from '@heddle/core/host'
import { ProposalResponse, ProposedTransaction, SerializedIdentity, SignedProposal } from '@heddle/core/model'
import {
  CommitError,
  CommitStatusError,
  connect,
  type Gateway,
  GatewayError,
  hash,
  type Proposal,
  type SubmitError,
  signers,
} from '@hyperledger/fabric-gateway'
import { CommandError } from '../errors.ts'
import { EVALUATE_TIMEOUT_MS, NODE_REQUEST_TIMEOUT_MS } from '../limits.ts'
import { nodeIdentityCheck, reachableAddress, userTls } from './endpoint.ts'
import { channelOf, type LocalOrganization, organizationOf, unknownChoice } from './selection.ts'

const PROCESS_PROPOSAL = '/protos.Endorser/ProcessProposal'
/** A chaincode's response is an error from this status on. */
const FIRST_ERROR_STATUS = 400

type SystemArguments = string | Uint8Array | readonly string[]

/** Selects the user, the peer and the channel. */
export interface ClientOptions {
  readonly config: string
  readonly organization?: string
  readonly as?: string
  readonly peer?: string
  readonly channel?: string
}

/** A connection to a running network, as one of its users. */
export interface NetworkClient extends Disposable {
  readonly network: NetworkConfig
  readonly gateway: Gateway
  readonly channel: string
  /** The MSP ID of the user's organization. */
  readonly mspId: string
  readonly peer: string
  /** The user's serialized identity. */
  readonly creator: Uint8Array
  sign(message: Uint8Array): Promise<Uint8Array>
  /**
   * Makes a unary gRPC call to the peer.
   *
   * @throws CommandError
   */
  call(path: string, message: Uint8Array, timeoutMs: number): Promise<Uint8Array>
  /** Invokes a system chaincode on the peer itself. Its gateway might pass the proposal on to another peer. */
  askPeer(chaincode: string, name: string, args: SystemArguments, timeoutMs?: number): Promise<ProposalResponse['response']>
  /**
   * Returns the result of a system chaincode's query on the peer itself. Without a channel (`''`), the peer accepts only users of its
   * own organization.
   *
   * @throws CommandError
   */
  readPeer(channel: string, chaincode: string, name: string, args: SystemArguments, timeoutMs?: number): Promise<Uint8Array>
  /** Evaluates a proposal on the peer that `--peer` names, or else on one that the gateway chooses. */
  evaluate(proposal: Proposal): Promise<Uint8Array>
}

/**
 * Connects to a peer of a running network over gRPC, with credentials from the data folder.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_NO_SERVICE, COMMAND_NO_IDENTITY
 */
export async function connectTo(options: ClientOptions): Promise<NetworkClient> {
  const config = await loadConfigFile(options.config)
  return connectAs(config, organizationOf(config, options.organization), options)
}

/** Like {@link connectTo}, for requests that a peer accepts only from its own administrators, which is therefore the default user. */
export async function connectAsAdministrator(options: ClientOptions): Promise<NetworkClient> {
  const config = await loadConfigFile(options.config)
  return connectAs(config, organizationOf(config, options.organization, options.peer), { as: 'admin', ...options })
}

async function connectAs(config: NetworkConfig, selected: LocalOrganization, options: ClientOptions): Promise<NetworkClient> {
  const organization = config.organizations.find(({ name }) => name === selected.name)
  if (organization === undefined) {
    const message = `this command needs a peer, and ${selected.name} has only orderers; they serve \`heddle blocks\`, \`heddle channel\` and \`heddle status\``
    throw new CommandError('COMMAND_NO_PEER', message, { organization: selected.name })
  }
  if (options.channel !== undefined) channelOf(config, options.channel)
  const { folder } = config
  const peer = options.peer ?? organization.peers.find((name) => config.services.some((each) => each.name === name))
  const owner = config.organizations.find(({ peers }) => peers.includes(peer ?? ''))
  if (options.peer !== undefined && owner === undefined)
    throw unknownChoice(
      'peer',
      options.peer,
      config.organizations.flatMap((each) => each.peers),
    )
  const service = config.services.find(({ name }) => name === peer)
  if (folder === undefined || peer === undefined || owner === undefined || service === undefined) {
    const problem =
      options.peer === undefined ? `no peer of ${organization.name} serves clients` : `${options.peer} serves no clients`
    throw new CommandError(
      'COMMAND_NO_SERVICE',
      `${problem}: give one an address under 'services', and the network a folder under 'storage'`,
      { organization: organization.name },
    )
  }
  const user = options.as ?? organization.clients[0] ?? 'admin'
  const [{ certificate, key }, authority] = await Promise.all([
    userOf(folder, 'peer', organization.name, user),
    tlsRootOf(folder, 'peer', owner.name, peer),
  ])
  const tls = service.mutualTls ? await userTls(folder, 'peer', organization.name, user) : {}
  if (service.mutualTls && tls.cert === undefined) {
    const message = `${peer} requires mutual TLS, but ${user} has no tls/client.crt and tls/client.key beside its msp folder; copy them from the machine that has the CA`
    throw new CommandError('COMMAND_NO_IDENTITY', message, { peer, user })
  }
  const address = await reachableAddress(service, { ...tls, servername: peer, ca: authority })
  const verify = { checkServerIdentity: nodeIdentityCheck(peer, service.address.host) }
  const client = new grpc.Client(formatAddress(address), grpc.credentials.createSsl(authority, tls.key, tls.cert, verify), {
    'grpc.ssl_target_name_override': peer,
    'grpc.max_receive_message_length': -1,
    'grpc.enable_channelz': 0,
  })
  const signer = signers.newPrivateKeySigner(key)
  const gateway = connect({
    client,
    identity: { mspId: organization.mspId, credentials: certificate },
    signer,
    hash: hash.sha256,
    ...(tls.cert === undefined ? {} : { tlsClientCertificateHash: hash.sha256(new X509Certificate(tls.cert).raw) }),
  })
  const call: NetworkClient['call'] = (path, message, timeoutMs) =>
    new Promise((resolve, reject) => {
      const plain = (bytes: Uint8Array): Buffer => Buffer.from(bytes)
      client.makeUnaryRequest(path, plain, plain, message, { deadline: Date.now() + timeoutMs }, (error, answer) =>
        error === null ? resolve(answer!) : reject(callError(error)),
      )
    })
  const send = async (proposal: Proposal, timeoutMs = NODE_REQUEST_TIMEOUT_MS) => {
    const signature = await signer(proposal.getDigest())
    const signed = ProposedTransaction.decode(gateway.newSignedProposal(proposal.getBytes(), signature).getBytes()).proposal!
    const reply = await call(PROCESS_PROPOSAL, SignedProposal.encode(signed), timeoutMs)
    return ProposalResponse.decode(reply).response
  }
  const propose = (on: string, chaincode: string, name: string, args: SystemArguments, timeoutMs?: number) =>
    send(
      gateway
        .getNetwork(on)
        .getContract(chaincode)
        .newProposal(name, { arguments: [args].flat() }),
      timeoutMs,
    )
  const resultOf = (response: ProposalResponse['response']): Uint8Array => {
    if (response !== undefined && response.status < FIRST_ERROR_STATUS) return response.payload
    throw new CommandError('COMMAND_REFUSED', `${peer}: ${response?.message}`, { peer, response: response?.status })
  }
  return {
    network: config,
    gateway,
    // Some commands, such as `chaincode install`, work before the organization is on any channel.
    get channel() {
      return channelOf(config, options.channel)
    },
    mspId: organization.mspId,
    peer,
    creator: SerializedIdentity.encode({ mspid: organization.mspId, idBytes: certificate }),
    sign: (message) => signer(hash.sha256(message)),
    call,
    askPeer: (...request) => propose('', ...request),
    readPeer: async (...request) => resultOf(await propose(...request)),
    evaluate: async (proposal) =>
      options.peer === undefined ? proposal.evaluate() : resultOf(await send(proposal, EVALUATE_TIMEOUT_MS)),
    [Symbol.dispose]: () => {
      gateway.close()
      client.close()
    },
  }
}

/**
 * Returns the root certificate (PEM) for a node's client-facing TLS certificate.
 *
 * @throws CommandError COMMAND_NO_SERVICE
 */
export async function tlsRootOf(folder: string, kind: 'peer' | 'orderer', organization: string, node: string): Promise<Buffer> {
  const root = await readTlsRoot(folder, kind, organization)
  if (root !== undefined) return Buffer.from(root)
  throw new CommandError(
    'COMMAND_NO_SERVICE',
    `${folder} has no TLS root certificate for ${node}; start or prepare the network first`,
    {
      node,
    },
  )
}

/**
 * Returns a signer with a user's key.
 *
 * @throws CommandError COMMAND_NO_IDENTITY
 */
export async function signerOf(folder: string, { kind, name, mspId }: LocalOrganization, user: string): Promise<Signer> {
  const { certificate, key } = await userOf(folder, kind, name, user)
  const sign = signers.newPrivateKeySigner(key)
  return { mspId, identity: serializeIdentity(mspId, certificate.toString()), sign: (bytes) => sign(hash.sha256(bytes)) }
}

/**
 * Reads a user's certificate and key.
 *
 * @throws CommandError COMMAND_NO_IDENTITY
 */
async function userOf(
  folder: string,
  kind: 'peer' | 'orderer',
  organization: string,
  user: string,
): Promise<{ readonly certificate: Buffer; readonly key: KeyObject }> {
  const msp = join(memberPath(organizationPath(folder, kind, organization), organization, 'user', user), 'msp')
  const { certificate, privateKey } = await readIdentity(msp, user)
  if (privateKey === undefined) throw noIdentity(join(msp, 'keystore'), user)
  return { certificate, key: createPrivateKey({ key: Buffer.from(privateKey), format: 'der', type: 'pkcs8' }) }
}

/**
 * Reads a node's certificate.
 *
 * @throws CommandError COMMAND_NO_IDENTITY
 */
export async function certificateOf(
  folder: string,
  kind: 'peer' | 'orderer',
  organization: string,
  node: string,
): Promise<Buffer> {
  const path = memberPath(organizationPath(folder, kind, organization), organization, kind, node)
  return (await readIdentity(join(path, 'msp'), node)).certificate
}

/** A keystore may hold several keys, as after a reenrollment. This returns the one that matches the certificate. */
async function readIdentity(msp: string, member: string) {
  const { certificate, privateKey } = existsSync(msp) ? await readMspFolder(msp, '') : {}
  if (certificate === undefined) throw noIdentity(join(msp, 'signcerts'), member)
  return { certificate: Buffer.from(certificate), privateKey }
}

function noIdentity(folder: string, user: string): CommandError {
  return new CommandError('COMMAND_NO_IDENTITY', `${folder} is missing or empty: there is no user ${user}`, { folder, user })
}

const UNAVAILABLE = 14
/** UNKNOWN, DEADLINE_EXCEEDED, INTERNAL and UNAVAILABLE leave open whether an orderer accepted the envelope. */
const UNCERTAIN: readonly number[] = [2, 4, 13, UNAVAILABLE]

function callError(cause: grpc.ServiceError): CommandError {
  const code = cause.code === UNAVAILABLE ? 'COMMAND_UNREACHABLE' : 'COMMAND_REFUSED'
  return new CommandError(code, cause.message, { status: cause.code }, { cause })
}

/** Runs `work` and converts errors of Fabric's gateway client to command errors. */
export async function withCommandErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof CommitError) {
      const { transactionId } = error
      const status = validationCodeName(error.code)
      const why = status === 'MVCC_READ_CONFLICT' ? '; a concurrent transaction changed a key that it read' : ''
      const message = `transaction ${transactionId} is in a block but is invalid (${status}), so it changed nothing${why}`
      throw new CommandError('COMMAND_NOT_VALID', message, { transactionId, status }, { cause: error })
    }
    if (!(error instanceof GatewayError)) throw error
    if (error instanceof CommitStatusError || (isSubmitError(error) && UNCERTAIN.includes(error.code))) {
      const { transactionId, message } = error
      throw new CommandError(
        'COMMAND_OUTCOME_UNKNOWN',
        `transaction ${transactionId} was sent, but its outcome is unknown: ${message}`,
        { transactionId },
        { cause: error },
      )
    }
    const details = error.details.map(({ address, mspId, message }) => ({ address, mspId, message }))
    const detailLines = details.map(({ address, message }) => `\n  ${address}: ${message}`).join('')
    const unreachable = error.code === UNAVAILABLE && details.length === 0
    throw new CommandError(
      unreachable ? 'COMMAND_UNREACHABLE' : 'COMMAND_REFUSED',
      `${error.message}${detailLines}`,
      { status: error.code, details },
      { cause: error },
    )
  }
}

/** The library does not export the class. */
function isSubmitError(error: GatewayError): error is SubmitError {
  return error.name === 'SubmitError'
}
