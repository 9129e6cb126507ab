import type { Signer } from '@heddle/api/identity'
import {
  ChaincodeAction,
  ChaincodeActionPayload,
  ChaincodeHeaderExtension,
  ChannelHeader,
  Envelope,
  HeaderType,
  KVRWSet,
  Payload,
  ProposalResponsePayload,
  proposalHash,
  SignatureHeader,
  Transaction,
  TxReadWriteSet,
  transactionId,
} from '@heddle/api/model'
import { keyedHashSigner } from '../ordering-conformance/keyed-hash-identity.ts'
import { CHANNEL } from './names.ts'

export interface EnvelopeInput {
  readonly name: string
  readonly signer: Signer
  /** The nonce and the creator determine the transaction ID. */
  readonly nonce: Uint8Array
  /** The minimum content size in bytes. */
  readonly content: number
}

export interface EncodedEnvelope {
  readonly bytes: Uint8Array
  /** The bytes of payload and signature, which count toward batch limits. */
  readonly size: number
  readonly txId: string
}

/** An envelope and the outcome of submitting it. */
export interface EnvelopeRecord extends EncodedEnvelope {
  readonly name: string
  readonly signer: Signer
  readonly nonce: Uint8Array
  /** The blocks of the agreed chain that contain it. A resent envelope can be in several. */
  readonly blocks: number[]
  state: 'waiting' | 'acknowledged' | 'gave up' | 'refused'
  attempts: number
  /** The number of attempts that timed out. */
  overdue: number
  /** Whether any attempt has an unknown outcome. */
  unknown: boolean
  /** Set if a faulty node gives its transaction ID to a config transaction too. */
  sharesId?: true
  /** The block number in the first acknowledgment. */
  acknowledgedIn: number | undefined
}

/** Creates an envelope that orderers accept as a transaction but peers would invalidate. */
export function plainEnvelope({ name, signer, nonce, content }: EnvelopeInput, txId: string): EncodedEnvelope {
  const channelHeader = ChannelHeader.encode({ type: HeaderType.ENDORSER_TRANSACTION, channelId: CHANNEL, txId })
  const signatureHeader = SignatureHeader.encode({ creator: signer.identity, nonce })
  return { ...signEnvelope({ channelHeader, signatureHeader }, Buffer.from(`${name} `.padEnd(content, '.')), signer), txId }
}

// `_lifecycle` uses a channel policy instead of a definition, so no chaincode has to be defined first.
const CHAINCODE = '_lifecycle'
const endorser = keyedHashSigner('ClientMSP', 'peer', 'endorser')

/** Creates a transaction that peers find valid. It is endorsed, writes one key and reads none. */
export function transactionEnvelope({ name, signer, nonce, content }: EnvelopeInput): EncodedEnvelope {
  const txId = transactionId(nonce, signer.identity)
  const signatureHeader = SignatureHeader.encode({ creator: signer.identity, nonce })
  const channelHeader = ChannelHeader.encode({
    type: HeaderType.ENDORSER_TRANSACTION,
    channelId: CHANNEL,
    txId,
    timestamp: { seconds: 1_735_689_600, nanos: 0 },
    extension: ChaincodeHeaderExtension.encode({ chaincodeId: { name: CHAINCODE } }),
  })
  const proposal = Buffer.from(`${name} `.padEnd(content, '.'))
  const rwset = KVRWSet.encode({ writes: [{ key: `simulated ${name}`, value: Buffer.from(name) }] })
  const proposalResponsePayload = ProposalResponsePayload.encode({
    proposalHash: proposalHash(channelHeader, signatureHeader, proposal),
    extension: ChaincodeAction.encode({
      results: TxReadWriteSet.encode({ nsRwset: [{ namespace: CHAINCODE, rwset }] }),
      response: { status: 200 },
      chaincodeId: { name: CHAINCODE, version: '1' },
    }),
  })
  const signature = endorser.sign(Buffer.concat([proposalResponsePayload, endorser.identity])) as Uint8Array
  const payload = ChaincodeActionPayload.encode({
    chaincodeProposalPayload: proposal,
    action: { proposalResponsePayload, endorsements: [{ endorser: endorser.identity, signature }] },
  })
  const data = Transaction.encode({ actions: [{ header: signatureHeader, payload }] })
  return { ...signEnvelope({ channelHeader, signatureHeader }, data, signer), txId }
}

function signEnvelope(
  header: { readonly channelHeader: Uint8Array; readonly signatureHeader: Uint8Array },
  data: Uint8Array,
  signer: Signer,
): { bytes: Uint8Array; size: number } {
  const payload = Payload.encode({ header, data })
  const signature = signer.sign(payload) as Uint8Array
  return { bytes: Envelope.encode({ payload, signature }), size: payload.length + signature.length }
}
