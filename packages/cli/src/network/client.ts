import type { IdentityProvider } from '@heddle/api'
import { type Signer } from '@heddle/api/identity'
import { ProposalResponse, SignedProposal } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import {
  CommitError,
  CommitStatusError,
  ConnectError,
  EndorseError,
  EvaluateError,
  EventsError,
  type Gateway,
  GatewayError,
  type HeddleError,
  type Proposal,
  SubmitError,
} from '@heddle/client'
import { detailsOf, exactCodeOf, GrpcChannel, grpcGateway } from '@heddle/client/host'
import { Status } from '@heddle/client/protocol'
import { loadConfigFile, type NetworkConfig } from '@heddle/sdk'
import { mspFolderOf, peerOf, signerIn, tlsRootIn } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { EVALUATE_TIMEOUT_MS, MAX_BLOCK_BYTES, NODE_REQUEST_TIMEOUT_MS } from '../limits.ts'
import { openIdentityOf } from './identity.ts'
import { channelOf, type LocalOrganization, organizationOf } from './selection.ts'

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
  /** How long to wait for a commit status. */
  readonly commitTimeoutMs?: number
}

/** A connection to a running network, as one of its users. */
export interface NetworkClient extends Disposable {
  readonly network: NetworkConfig
  readonly provider: IdentityProvider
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
 * Connects to a peer of a running network over gRPC, with credentials from the data folder. The default organization is that of
 * `options.peer`, because a peer answers requests outside a channel only for its own users.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_NO_SERVICE, COMMAND_NO_IDENTITY
 */
export async function connectTo(options: ClientOptions): Promise<NetworkClient> {
  const config = await loadConfigFile(options.config)
  return connectAs(config, organizationOf(config, options.organization, options.peer, options.as), options)
}

/** Like {@link connectTo}, for calls to a chaincode. The choice of a peer does not change the identity that the chaincode sees. */
export async function connectAsCaller(options: ClientOptions): Promise<NetworkClient> {
  const config = await loadConfigFile(options.config)
  return connectAs(config, organizationOf(config, options.organization, '', options.as), options)
}

/** Like {@link connectTo}, for requests that a peer accepts only from its own administrators, which is therefore the default user. */
export function connectAsAdministrator(options: ClientOptions): Promise<NetworkClient> {
  return connectTo({ as: 'admin', ...options })
}

async function connectAs(config: NetworkConfig, selected: LocalOrganization, options: ClientOptions): Promise<NetworkClient> {
  const organization = config.organizations.find(({ name }) => name === selected.name)
  if (organization === undefined) {
    const message = `this command needs a peer, and ${selected.name} has only orderers; they serve \`heddle blocks\`, \`heddle channel\` and \`heddle status\``
    throw new CommandError('COMMAND_NO_PEER', message, { organization: selected.name })
  }
  if (options.channel !== undefined) channelOf(config, options.channel)
  const { endpoint, readUser } = await peerOf(config, organization, { peer: options.peer, user: options.as }).catch(
    asCommandError,
  )
  const identity = await openIdentityOf(config)
  const { provider } = identity
  const user = await readUser(provider).catch(asCommandError)
  const peer = endpoint.name
  const connection = new GrpcChannel(endpoint, MAX_BLOCK_BYTES)
  const signer = async (message: Uint8Array) => user.sign(message)
  const [evaluate, commitStatus] = [EVALUATE_TIMEOUT_MS, options.commitTimeoutMs ?? EVALUATE_TIMEOUT_MS]
  const gateway = grpcGateway(
    { peers: [endpoint], channels: [], hasUnlistedChannels: true },
    { mspId: user.mspId, identity: user.identity, signer: user },
    // The peer has timeouts of its own, and a chaincode may be paused in a debugger.
    { identityProvider: provider, timeouts: { evaluate, endorse: evaluate, submit: evaluate, commitStatus } },
  )
  const call: NetworkClient['call'] = (path, message, timeoutMs) =>
    connection.unary(path, message, timeoutMs).catch((error) => Promise.reject(callError(error)))
  const send = async (proposal: Proposal, timeoutMs = NODE_REQUEST_TIMEOUT_MS) => {
    const proposalBytes = proposal.getMessage()
    const signed = { proposalBytes, signature: await signer(proposalBytes) }
    const reply = await call(PROCESS_PROPOSAL, SignedProposal.encode(signed), timeoutMs)
    return ProposalResponse.decode(reply).response
  }
  const propose = (on: string, chaincode: string, name: string, args: SystemArguments, timeoutMs?: number) =>
    send(
      gateway
        .channel(on)
        .contract(chaincode)
        .newProposal(name, { arguments: [args].flat() }),
      timeoutMs,
    )
  const resultOf = (response: ProposalResponse['response']): Uint8Array => {
    if (response !== undefined && response.status < FIRST_ERROR_STATUS) return response.payload
    throw new CommandError('COMMAND_REFUSED', `${peer}: ${response?.message}`, { peer, response: response?.status })
  }
  return {
    network: config,
    provider,
    gateway,
    // Some commands, such as `chaincode install`, work before the organization is on any channel.
    get channel() {
      return channelOf(config, options.channel)
    },
    mspId: organization.mspId,
    peer,
    creator: user.identity,
    sign: signer,
    call,
    askPeer: (...request) => propose('', ...request),
    readPeer: async (...request) => resultOf(await propose(...request)),
    evaluate: async (proposal) =>
      options.peer === undefined ? proposal.evaluate() : resultOf(await send(proposal, EVALUATE_TIMEOUT_MS)),
    [Symbol.dispose]: () => {
      gateway.close()
      connection.close()
      identity[Symbol.dispose]()
    },
  }
}

/**
 * Returns the root certificate (PEM) for a node's client-facing TLS certificate.
 *
 * @throws CommandError COMMAND_NO_SERVICE
 */
export function tlsRootOf(folder: string, kind: 'peer' | 'orderer', organization: string, node: string): Promise<Buffer> {
  return tlsRootIn(folder, kind, organization, node).catch(asCommandError)
}

/**
 * Returns a signer with a user's key.
 *
 * @throws CommandError COMMAND_NO_IDENTITY
 */
export async function signerOf(
  provider: IdentityProvider,
  folder: string,
  { kind, name, mspId }: LocalOrganization,
  user: string,
): Promise<Signer> {
  return signerIn(provider, mspFolderOf(folder, kind, name, 'user', user), mspId, user).catch(asCommandError)
}

/** Throws the command's form of an error about the user's input, or else the error itself. */
export function asCommandError(cause: unknown): never {
  const { code, data, message: text } = cause as HeddleError
  if (code === 'NETWORK_BAD_ARGUMENT')
    throw new CommandError('COMMAND_BAD_ARGUMENT', 'option' in data ? `--${text}` : text, data, { cause })
  if (code === 'CONFIG_UPDATE_MALFORMED') throw new CommandError('COMMAND_BAD_CHANNEL_CONFIG', text, data, { cause })
  if (!(cause instanceof ConnectError)) throw cause
  // The message of a bad argument starts with the name of the option.
  const message = cause.code === 'CONNECT_BAD_ARGUMENT' ? `--${cause.message}` : cause.message
  throw new CommandError(cause.code.replace('CONNECT', 'COMMAND') as CommandError['code'], message, cause.data, { cause })
}

/** The failure of a gRPC call. */
type CallFailure = Error & { readonly code: number }

function callError(cause: CallFailure): CommandError {
  const code = cause.code === Status.UNAVAILABLE ? 'COMMAND_UNREACHABLE' : 'COMMAND_REFUSED'
  const reason = exactCodeOf(cause)
  return new CommandError(code, cause.message, { status: cause.code, ...(reason && { reason }) }, { cause })
}

/** Returns whether an error is that of a call to a peer's gateway. */
export function isGatewayFailure(error: unknown): error is HeddleError {
  return [EvaluateError, EndorseError, SubmitError, CommitStatusError, EventsError, GatewayError].some(
    (each) => error instanceof each,
  )
}

/** Runs `work` and converts errors of the client to command errors, which show the peer's own words. */
export async function withCommandErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof CommitError) {
      const { transactionId, status } = error.data
      const why = status === 'MVCC_READ_CONFLICT' ? '; a concurrent transaction changed a key that it read' : ''
      const message = `transaction ${transactionId} is in a block but is invalid (${status}), so it changed nothing${why}`
      throw new CommandError('COMMAND_NOT_VALID', message, { transactionId, status }, { cause: error })
    }
    if (!isGatewayFailure(error)) throw error
    if (error.duty === 'ask-status' || error.code === 'COMMIT_STATUS_REFUSED') {
      const { transactionId } = error.data
      const message = `transaction ${transactionId} was sent, but its outcome is unknown: ${error.message}`
      throw new CommandError('COMMAND_OUTCOME_UNKNOWN', message, { transactionId }, { cause: error })
    }
    // Fabric's status for this mistake is UNAVAILABLE.
    if (error.code === 'ENDORSE_UNKNOWN_ORGANIZATION')
      throw new CommandError('COMMAND_BAD_ARGUMENT', `--endorser: ${messageOf(error)}`, { reason: error.code }, { cause: error })
    const failure = error.cause as CallFailure | undefined
    if (typeof failure?.code !== 'number') {
      const code = error.duty === 'retry' ? 'COMMAND_UNREACHABLE' : 'COMMAND_REFUSED'
      throw new CommandError(code, error.message, { reason: error.code }, { cause: error })
    }
    const details = detailsOf(failure).map(({ node: address, mspId, message }) => ({ address, mspId, message }))
    const detailLines = details.map(({ address, message }) => `\n  ${address}: ${message}`).join('')
    const isUnreachable = failure.code === Status.UNAVAILABLE && (details.length === 0 || error.code === 'SUBMIT_UNAVAILABLE')
    const reason = exactCodeOf(failure)
    throw new CommandError(
      isUnreachable ? 'COMMAND_UNREACHABLE' : 'COMMAND_REFUSED',
      `${failure.message}${reason === undefined ? '' : ` (${reason})`}${detailLines}`,
      {
        status: failure.code,
        details,
        ...(reason && { reason }),
        ...(reason === 'ENDORSE_UNAVAILABLE' && { transactionId: error.data.transactionId }),
      },
      { cause: error },
    )
  }
}
