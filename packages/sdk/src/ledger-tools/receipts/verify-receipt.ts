import type { Identity, IdentityProvider } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { HeddleError } from '@heddle/api/internal/model/errors'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import { readCertificate } from '@heddle/api/internal/model/pem'
import { utf8Text } from '@heddle/api/internal/model/utf8'
import { TxValidationCode, validationCodeName } from '@heddle/api/internal/model/validation-code'
import { DecodeError, type Endorsement, MSPRoleType, SerializedIdentity } from '@heddle/api/model'
import { type IdentitySource, openIdentity } from '../../compose/plugins/open-identity.ts'
import { VerifyError } from '../offline/errors.ts'
import { type EndorsedCall, readReceipt, recordedIn, refused } from './read-receipt.ts'
import { loadTrust, type ReceiptTrust } from './trust.ts'

/** The options of `verifyReceipt`. */
export interface VerifyReceiptOptions extends IdentitySource {
  /**
   * The certificates of the signers, and those of their CAs, must be valid at this time. Nothing in a receipt proves its age, and an expired certificate leaves
   * the revocation lists, so give an earlier time only if you know that you had the receipt by then. Default: now.
   */
  readonly at?: Date | undefined
  /**
   * The same for the peers that executed a transaction, whose certificates may be much older than the receipt. Give it only if you know from
   * elsewhere that the transaction was committed by then. Default: `at`.
   */
  readonly committedBy?: Date | undefined
}

/** A member, and the subject of its certificate, such as `OU=client, CN=alice`. */
export interface ReceiptParty {
  readonly mspId: string
  readonly subject: string
}

/** What the peers of `endorsers` have signed. */
export interface VerifiedReceipt {
  /** A `read` was only executed. Nothing was committed for it. */
  readonly kind: 'transaction' | 'read'
  /**
   * True only for a transaction with the validation code VALID. An invalid one proves nothing: its caller, call and result may be made up, and
   * a valid copy with the same ID may follow it in its block.
   */
  readonly hasTakenEffect: boolean
  /** For a transaction, the name of its validation code, such as `VALID` or `MVCC_READ_CONFLICT`. */
  readonly status: string | undefined
  readonly channel: string
  readonly chaincode: string
  readonly transactionId: string
  readonly caller: ReceiptParty
  /** The time that the caller gave to its call. Nobody vouches for it. */
  readonly claimedTime: Date
  readonly function: string
  readonly args: readonly Uint8Array[]
  readonly result: Uint8Array
  readonly endorsers: readonly ReceiptParty[]
  /** The peers that ran the call and signed its result. For a read they are the `endorsers`, and an invalid transaction has none. */
  readonly executors: readonly ReceiptParty[]
}

/** Far more than a policy needs. Each costs the check of a certificate. */
const MAX_ENDORSERS = 256
/** The size of a P-384 signature in DER. A longer signature is probably in the format of an identity plugin. */
const MAX_PLAIN_SIGNATURE_BYTES = 104

/**
 * Verifies a receipt of `channel.receipt` or `proposal.receipt` without a network, and returns what it says. Check `hasTakenEffect`, and that the
 * call is the one that you expect. Every signature must be that of a valid peer, each of another organization, and together they must satisfy
 * the policy.
 *
 * @throws VerifyError VERIFY_RECEIPT_REFUSED, whose `data.reason` is a {@link RefusalReason}; VERIFY_BAD_TRUST
 */
export async function verifyReceipt(
  receipt: Uint8Array,
  trust: ReceiptTrust,
  options: VerifyReceiptOptions = {},
): Promise<VerifiedReceipt> {
  const { at = new Date(), committedBy = at } = options
  for (const [name, date] of Object.entries({ at, committedBy }))
    if (!(date instanceof Date) || Number.isNaN(date.getTime()))
      throw new VerifyError('VERIFY_BAD_TRUST', `the option ${name} is not a date`)
  if (!(receipt instanceof Uint8Array)) throw refused('malformed', 'expected the bytes of its file')
  using identity = await openIdentity(options)
  const { membership, policy, executionPolicy } = loadTrust(trust, identity.provider)
  try {
    const signed = readReceipt(receipt)
    checkChannel(signed, trust)
    const { endorsements, proposalResponsePayload } = signed.action
    if (endorsements.length > MAX_ENDORSERS) throw refused('malformed', `it has ${endorsements.length} signatures`)
    const endorsers: Identity[] = []
    for (const endorsement of endorsements) {
      const peer = peerOf(endorsement.endorser, membership, at)
      await checkSignature(identity.provider, peer, endorsement, proposalResponsePayload)
      if (endorsers.some(({ mspId }) => mspId === peer.mspId)) throw refused('repeated', `${peer.mspId} has signed it twice`)
      endorsers.push(peer)
    }
    if (!policy.evaluate(endorsers))
      throw refused(
        'policy',
        `it is signed by ${endorsers.map(({ mspId }) => mspId).join(', ') || 'nobody'}, but the trust file requires ${trust.policy}`,
      )
    const { call, ...statement } = statementOf(signed, trust)
    let executors = call === signed ? endorsers : []
    if (statement.hasTakenEffect) {
      const { peers, reasons } = await executorsOf(call, membership, identity.provider, committedBy)
      const who = peers.map(({ mspId }) => mspId).join(', ') || 'nobody'
      const why =
        reasons[0] === undefined
          ? `which does not satisfy the trust file's executionPolicy`
          : `since another does not count (${reasons[0]})`
      if (!executionPolicy.evaluate(peers))
        throw refused('execution', `its transaction is valid, but the endorsement of its result is only that of ${who}, ${why}`)
      executors = peers
    }
    const parties = (peers: readonly Identity[]) => peers.map(({ bytes }) => partyOf(bytes))
    return { ...statement, endorsers: parties(endorsers), executors: parties(executors) }
  } catch (cause) {
    throw cause instanceof DecodeError ? refused('malformed', `it cannot be decoded (${cause.message})`, cause) : cause
  }
}

/** Returns one valid peer of each organization that has endorsed a transaction, and why other endorsements do not count. */
async function executorsOf({ action }: EndorsedCall, membership: Membership, provider: IdentityProvider, at: Date) {
  const [peers, reasons] = [new Map<string, Identity>(), [] as string[]]
  // One bad endorsement does not refuse the receipt, so the message is only the reason.
  const skip: typeof refused = (_, why) => new VerifyError('VERIFY_RECEIPT_REFUSED', why)
  for (const endorsement of action.endorsements.slice(0, MAX_ENDORSERS)) {
    try {
      const peer = peerOf(endorsement.endorser, membership, at, skip)
      await checkSignature(provider, peer, endorsement, action.proposalResponsePayload, skip)
      peers.set(peer.mspId, peer)
    } catch (error) {
      if (!(error instanceof VerifyError)) throw error
      reasons.push(error.message)
    }
  }
  return { peers: [...peers.values()], reasons }
}

function peerOf(serialized: Uint8Array, membership: Membership, at: Date, refuse = refused): Identity {
  let peer: Identity
  try {
    membership.screen?.(serialized, 'ledger')
    peer = membership.identity(serialized)
  } catch (cause) {
    if (!(cause instanceof HeddleError)) throw cause
    throw refuse(
      cause.code === 'IDENTITY_REVOKED' ? 'revoked' : 'endorser',
      `the trust file does not accept a signer: ${cause.message}`,
      cause,
    )
  }
  const { mspId, validity: { from, until } = { from: Number.NEGATIVE_INFINITY, until: peer.expiresAt } } = peer
  if (!membership.satisfies(peer, rolePrincipal(mspId, MSPRoleType.PEER)))
    throw refuse('not-a-peer', `the signer of ${mspId} is not a peer (${partyOf(serialized).subject})`)
  const certificate = `the certificate of the peer of ${mspId}`
  // Otherwise a mistyped year would turn the check off.
  if (at.getTime() < from) throw refuse('expired', `${certificate} was not yet valid on ${at.toISOString()}`)
  if (at.getTime() < until) return peer
  const advice = 'if you know that the signature is older, verify the receipt as of that time'
  throw refuse('expired', `${certificate}, or that of its CA, expired on ${new Date(until).toISOString()}; ${advice}`)
}

/** An identity plugin's own format encloses an ordinary signature of the same key, so it counts whether or not the channel has enabled it. */
async function checkSignature(
  provider: IdentityProvider,
  peer: Identity,
  { endorser, signature }: Endorsement,
  payload: Uint8Array,
  refuse = refused,
) {
  const verifier = provider.signatureFormat?.().verifier(provider) ?? provider
  const [isValid] = await verifier.verifyAll([{ key: peer.publicKey, data: Buffer.concat([payload, endorser]), signature }])
  const hint =
    signature.length > MAX_PLAIN_SIGNATURE_BYTES
      ? '; if the network batches signatures, give the verifier its identity plugin'
      : ''
  if (isValid !== true) throw refuse('altered', `the signature of ${peer.mspId} does not match its content${hint}`)
}

function statementOf(
  signed: EndorsedCall,
  trust: ReceiptTrust,
): Omit<VerifiedReceipt, 'endorsers' | 'executors'> & { readonly call: EndorsedCall } {
  const { response, chaincodeId } = signed.action.chaincodeAction
  if (response === undefined || response.status >= 400) throw refused('malformed', 'its call has failed')
  if (chaincodeId?.name !== signed.chaincode) throw refused('chaincode', `its result is from the chaincode ${chaincodeId?.name}`)
  const recorded = recordedIn(signed)
  const call = recorded?.call ?? signed
  const { view, chaincode } = call
  checkChannel(call, trust)
  if (!trust.chaincodes.includes(chaincode))
    throw refused(
      'chaincode',
      `it is about the chaincode ${chaincode}, but the trust file lists only ${trust.chaincodes.join(', ')}`,
    )
  if (recorded === undefined) checkRead(signed)
  if (call.invocation.isInit)
    throw refused('init', 'its call initialized the chaincode, which need not have run the function that it names')
  const [name = new Uint8Array(0), ...args] = call.invocation.args
  const { seconds = 0, nanos = 0 } = view.channelHeader.timestamp ?? {}
  return {
    call,
    kind: recorded === undefined ? 'read' : 'transaction',
    hasTakenEffect: recorded?.code === TxValidationCode.VALID,
    status: recorded && validationCodeName(recorded.code),
    channel: view.channelId,
    chaincode,
    transactionId: view.txId,
    caller: partyOf(view.creator),
    claimedTime: new Date(Number(seconds) * 1000 + Math.floor(nanos / 1e6)),
    function: utf8Text(name),
    args,
    result: call.action.chaincodeAction.response?.payload ?? new Uint8Array(0),
  }
}

function checkChannel({ view }: EndorsedCall, { channel }: ReceiptTrust): void {
  if (view.channelId !== channel)
    throw refused('channel', `it is about the channel ${view.channelId}, but the trust file is for ${channel}`)
}

/** Anyone can have a payment endorsed and never submit it. Its result would then pass for a fact. */
function checkRead({ action }: EndorsedCall): void {
  const hasWrites = action
    .rwset()
    .namespaces.some(
      ({ kv, collections }) =>
        kv.writes.length + kv.metadataWrites.length > 0 ||
        collections.some(({ hashed }) => hashed.hashedWrites.length + hashed.metadataWrites.length > 0),
    )
  if (hasWrites || action.events.length > 0) {
    const what = hasWrites ? 'writes to the ledger' : 'sets an event'
    throw refused(
      'not-a-read',
      `its call ${what}, and nothing shows that it was committed; ask for the receipt of the transaction`,
    )
  }
  if (action.chaincodeAction.response!.message === 'evaluate only')
    throw refused('not-a-read', 'the contract has marked its result as "evaluate only"')
}

function partyOf(serialized: Uint8Array): ReceiptParty {
  const { mspid: mspId, idBytes } = SerializedIdentity.decode(serialized)
  try {
    return { mspId, subject: readCertificate(idBytes).subject.replaceAll('\n', ', ') }
  } catch {
    return { mspId, subject: '(no readable certificate)' }
  }
}
