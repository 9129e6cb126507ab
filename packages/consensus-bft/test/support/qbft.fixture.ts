// QBFT on the parts of its host, for tests that stand in for the rest of the host or for a faulty consenter.
import type { QuorumSupport } from '@heddle/consensus-kit'
import { type ChainEnd, OpenHeights } from '../../../consensus-kit/src/quorum/agreement/open-heights.ts'
import type { Seal } from '../../../consensus-kit/src/quorum/agreement/types.ts'
import { MessageSigner } from '../../../consensus-kit/src/quorum/replica/message-signer.ts'
import { format } from '../../src/codec.ts'
import { Instance } from '../../src/instance.ts'
import type { Message as QbftMessage, VoteRecord } from '../../src/types.ts'

export type { ChainEnd }
export type Message = QbftMessage | Seal
export type Core = OpenHeights<QbftMessage, VoteRecord>

export function createCore(options: {
  readonly self: number
  readonly consenters: readonly number[]
  readonly timeoutTicks: number
  readonly tip: ChainEnd
  readonly records: readonly VoteRecord[]
}): Core {
  return new OpenHeights({ ...options, tickMs: 1, open: (host) => new Instance(host) })
}

export const signerOf = (host: QuorumSupport): MessageSigner<QbftMessage> => new MessageSigner<QbftMessage>(host, format)
