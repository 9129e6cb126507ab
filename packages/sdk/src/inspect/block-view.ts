import { BlockRefused } from '@heddle/api/dissemination'
import { Reader, WIRE_BYTES } from '@heddle/api/internal/model/protobuf/reader'
import { isConflict } from '@heddle/api/internal/model/validation-code'
import type { ActionView, Block, EnvelopeView } from '@heddle/api/ledger'
import { TxValidationCode, validationCodeName } from '@heddle/api/ledger'
import { BlockMetadataIndex, decoded, HeaderType } from '@heddle/api/model'
import { blockSignatures } from '@heddle/core/internal/channel/block/block-acceptance'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { clipped, hex, identityView, timeView } from './field-views.ts'
import { MAX_LIST_ITEMS, MAX_TEXT_LENGTH } from './limits.ts'
import type { BlockSummary, BlockView, IdentityView, TransactionSummary } from './views.ts'

const NONE = new Uint8Array(0)
/** The field numbers that lead to `input` in a ChaincodeProposalPayload, and to the others in a ChaincodeInvocationSpec. */
const INPUT = [1]
const CHAINCODE_NAME = [1, 2, 2]
const ARGUMENTS = [1, 3, 1]

/** Returns the validation code of a transaction. A genesis block may have none, and counts as valid. */
export function codeOf(block: Block, txNumber: number): number {
  return block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)[txNumber] ?? TxValidationCode.VALID
}

/** Decodes only the first envelope, so that it is cheap enough to call for every commit. */
export function blockSummary(block: Block): BlockSummary {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const header = block.data.length === 0 ? undefined : decoded(() => block.envelope(0).channelHeader)
  return {
    number: block.number,
    hash: hex(block.hash()),
    transactions: block.data.length,
    invalid: flags.filter((code) => code !== TxValidationCode.VALID).length,
    conflicts: flags.filter(isConflict).length,
    isConfig: header?.type === HeaderType.CONFIG && codeOf(block, 0) === TxValidationCode.VALID,
    timestamp: timeView(header?.timestamp),
  }
}

/**
 * @param config the channel config before the block, which identifies the signers of a BFT block
 * @param offset the number of the first transaction of the page
 */
export function blockView(block: Block, config: ChannelConfig, offset: number): BlockView {
  return {
    ...blockSummary(block),
    previousHash: hex(block.header.previousHash),
    dataHash: hex(block.header.dataHash),
    size: block.dataBytes,
    signers: signersOf(block, config),
    page: block.data.slice(offset, offset + MAX_LIST_ITEMS).map((_, index) => transactionSummary(block, offset + index)),
  }
}

export function transactionSummary(block: Block, txNumber: number): TransactionSummary {
  const envelope = block.envelope(txNumber)
  const header = decoded(() => envelope.channelHeader)
  const invocation = decoded(() => invocationOf(actionOf(envelope), 1))
  return {
    blockNumber: block.number,
    txNumber,
    transactionId: clipped(header?.txId ?? ''),
    type:
      header === undefined ? '' : (Object.entries(HeaderType).find(([, type]) => type === header.type)?.[0] ?? `${header.type}`),
    status: validationCodeName(codeOf(block, txNumber)),
    timestamp: timeView(header?.timestamp),
    creator: identityView(decoded(() => envelope.creator) ?? NONE),
    chaincode: clipped(invocation?.chaincode ?? ''),
    function: Buffer.from(invocation?.args[0]?.subarray(0, MAX_TEXT_LENGTH) ?? NONE).toString(),
  }
}

/**
 * Returns the action of an endorser transaction, or undefined for any other envelope.
 *
 * @throws DecodeError
 */
export function actionOf(envelope: EnvelopeView): ActionView | undefined {
  return envelope.type === HeaderType.ENDORSER_TRANSACTION ? envelope.transaction.actions[0] : undefined
}

/**
 * Returns the chaincode and the arguments that the client proposed. The first argument is the function name.
 *
 * @param maxArgs the arguments to return; the others are only counted. Default: all.
 * @throws DecodeError
 */
export function invocationOf(
  action: ActionView | undefined,
  maxArgs = Number.POSITIVE_INFINITY,
): { chaincode: string; args: readonly Uint8Array[]; omitted: number } {
  let input: Uint8Array = NONE
  let name: Uint8Array = NONE
  const args: Uint8Array[] = []
  let omitted = 0
  visitFields(new Reader(action?.chaincodeProposalPayload ?? NONE), INPUT, (field) => (input = contentOf(field)))
  visitFields(new Reader(input), CHAINCODE_NAME, (field) => (name = contentOf(field)))
  visitFields(new Reader(input), ARGUMENTS, (field) => (args.length < maxArgs ? args.push(contentOf(field)) : omitted++))
  // Validation goes by the name that the endorsers signed.
  const chaincode = decoded(() => action?.chaincodeAction.chaincodeId?.name) ?? Buffer.from(name).toString()
  return { chaincode, args, omitted }
}

const contentOf = ({ bytes, pos, end }: Reader): Uint8Array => bytes.subarray(pos, end)

/** Visits each occurrence of a nested field. Unlike decoding, it allocates nothing for the elements of a message. */
function visitFields(reader: Reader, path: readonly number[], visit: (field: Reader) => unknown, depth = 0): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    if (tag !== path[depth]! * 8 + WIRE_BYTES) {
      reader.skip(tag)
      continue
    }
    const outer = reader.enter()
    if (depth + 1 < path.length) visitFields(reader, path, visit, depth + 1)
    else visit(reader)
    reader.pos = reader.end
    reader.leave(outer)
  }
}

function signersOf(block: Block, config: ChannelConfig): readonly IdentityView[] {
  try {
    return blockSignatures(block, config)
      .slice(0, MAX_LIST_ITEMS)
      .map(({ identity }) => identityView(identity))
  } catch (error) {
    if (error instanceof BlockRefused) return []
    throw error
  }
}
