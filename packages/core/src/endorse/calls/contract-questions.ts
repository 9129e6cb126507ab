// A typed contract needs a few facts that only the peer can vouch for. It asks by reading the history of a reserved key. That request
// passes through every runtime and through Fabric's shims unchanged, and leaves no trace in the read set. Fabric's peers answer it with an
// empty history, from which the contract learns what it must refuse. packages/contract/src/invocation/peer.ts is the other side.

import type { HistoryPage } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { EndorserChannel } from '../endorser-channel.ts'
import type { CallFrame } from './call-frame.ts'
import type { CallState } from './isolated-state.ts'

/** No composite key starts like this, as with the key in which Fabric records a chaincode's initialization. */
export const QUESTION_PREFIX = '\0\u{10ffff}heddle '

/** A typed contract compares its tables with the history of this key, and only ever refuses because of it. */
export const RECORDED_KEYS = 'heddle/keys'

export interface Questioner {
  readonly txId: string
  readonly frame: CallFrame
  readonly state: CallState
  readonly facts: PeerFacts
}

/** What a peer knows of itself and of the contract. */
export interface PeerFacts {
  readonly mspId: string
  /** Whether its history reaches back to the first block. */
  readonly hasWholeHistory: boolean
  readonly predatesSalts: boolean
  readonly replayedValue: EndorserChannel['replayedValue']
}

/**
 * Answers `join`, `join read-only`, `untyped reads`, `public writes`, `share TABLE`, `replayed COLLECTION KEY`, or `exists COLLECTION KEY`
 * with an empty name for the public state. The answer has the ID of the running transaction, which no committed history can have.
 *
 * @throws ChaincodeError CHAINCODE_BAD_KEY for another question
 */
export async function answerQuestion(key: string, questioner: Questioner): Promise<HistoryPage> {
  const value = Buffer.from(JSON.stringify(await answerTo(key.slice(QUESTION_PREFIX.length), questioner)))
  return { results: [{ txId: questioner.txId, value, timestamp: { seconds: 0, nanos: 0 }, isDelete: false }], cursor: undefined }
}

async function answerTo(question: string, { frame, state, facts }: Questioner): Promise<unknown> {
  if (question === 'join' || question === 'join read-only') {
    frame.join(question !== 'join')
    const { hasWholeHistory, predatesSalts } = facts
    const { hasReadPrivateData } = frame.tree
    const hasEarlierWrites = frame.earlierWrites().length > 0
    return { caller: frame.callerName, hasEarlierWrites, hasWholeHistory, hasReadPrivateData, predatesSalts }
  }
  if (question === 'untyped reads') return frame.untypedReads()
  if (question === 'public writes') return frame.ofCallees?.publicTexts() ?? []
  if (question.startsWith('share ')) {
    frame.share(question.slice('share '.length))
    return facts.mspId
  }
  const [, verb, collection = '', key] = /^(exists|replayed) (\S*) (.+)$/s.exec(question) ?? []
  if (key === undefined) throw new ChaincodeError('CHAINCODE_BAD_KEY', 'this key is reserved for typed contracts')
  if (verb === 'exists') return state.exists(frame.chaincode, key, collection || undefined)
  return Buffer.from((await facts.replayedValue?.(frame.chaincode, collection, key)) ?? []).toString()
}
