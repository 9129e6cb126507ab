import { Block, validationCodeName } from '@heddle/core'
import {
  BlockMetadataIndex,
  DecodeError,
  HeaderType,
  Metadata,
  OrdererBlockMetadata,
  SerializedIdentity,
  SignatureHeader,
} from '@heddle/core/model'
import { CommandError } from '../errors.ts'
import { blocksOf, chainInfo } from '../network/chain.ts'
import { type ClientOptions, connectTo, withCommandErrors } from '../network/client.ts'
import { type Output, signaled } from '../output.ts'

export interface BlocksOptions extends ClientOptions {
  readonly from?: string
  readonly limit?: string
  readonly json?: true
}

/** Prints existing blocks, one per line. */
export function list(options: BlocksOptions, output: Output): Promise<void> {
  return withCommandErrors(() => printList(options, output))
}

/** Prints blocks as they are committed. */
export function follow(options: BlocksOptions, output: Output): Promise<void> {
  return withCommandErrors(() => printNew(options, output))
}

/** Prints one decoded block. */
export function show(number: string, options: BlocksOptions, output: Output): Promise<void> {
  return withCommandErrors(() => printOne(number, options, output))
}

async function printList(options: BlocksOptions, output: Output): Promise<void> {
  const limit = count('--limit', options.limit ?? '20')
  const given = options.from === undefined ? undefined : count('--from', options.from)
  using client = await connectTo(options)
  const { height, stored } = await chainInfo(client)
  const from = given ?? Math.max(stored, height - limit)
  const end = Math.min(from + limit, height)
  if (from >= height) output.log(`the chain has ${height} blocks: the last one is ${height - 1}`)
  for await (const block of blocksOf(client, from, end)) printSummary(block, options, output)
}

async function printNew(options: BlocksOptions, output: Output): Promise<void> {
  using client = await connectTo(options)
  const { from } = options
  const start = from === undefined ? {} : { startBlock: BigInt(count('--from', from)) }
  const events = await client.gateway.getNetwork(client.channel).getBlockEvents(start)
  void signaled().then(() => events.close())
  try {
    for await (const message of events) printSummary(Block.decode(message.serializeBinary()), options, output)
  } catch (error) {
    if (!isClosed(error)) throw error
  }
}

async function printOne(given: string, options: BlocksOptions, output: Output): Promise<void> {
  const number = count('<number>', given)
  using client = await connectTo(options)
  const { height } = await chainInfo(client)
  if (number >= height)
    throw new CommandError('COMMAND_REFUSED', `block ${number} does not exist yet; the chain height is ${height}`, {
      number,
      height,
    })
  for await (const block of blocksOf(client, number, number + 1)) {
    const decoded = describe(block)
    if (options.json === true) output.json(decoded)
    else output.print(`${JSON.stringify(decoded, undefined, 2)}\n`)
  }
}

function printSummary(block: Block, { json }: BlocksOptions, output: Output): void {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const valid = flags.filter((flag) => flag === 0).length
  const hash = hex(block.hash())
  if (json === true) output.json({ number: block.number, hash, transactions: block.data.length, valid })
  else
    output.print(`${String(block.number).padStart(8)}  ${hash.slice(0, 16)}  ${block.data.length} transactions, ${valid} valid\n`)
}

/** Returns a block in readable form, without signatures and payloads. */
function describe(block: Block): object {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const { value, signatures } = Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES))
  const { previousHash, dataHash } = block.header
  return {
    number: block.number,
    hash: hex(block.hash()),
    previousHash: hex(previousHash),
    dataHash: hex(dataHash),
    commitHash: hex(block.metadataAt(BlockMetadataIndex.COMMIT_HASH)),
    lastConfig: Number(OrdererBlockMetadata.decode(value).lastConfig?.index ?? 0),
    signedBy: signatures.map(({ signatureHeader }) => mspOf(SignatureHeader.decode(signatureHeader).creator)),
    transactions: block.data.map((_, i) => transaction(block, i, flags[i] ?? -1)),
  }
}

function transaction(block: Block, index: number, flag: number): object {
  const status = validationCodeName(flag)
  try {
    const view = block.envelope(index)
    const base = { status, txId: view.txId, type: typeName(view.type), creator: mspOf(view.creator) }
    if (view.type !== HeaderType.ENDORSER_TRANSACTION) return base
    const actions = view.transaction.actions.map((action) => ({
      chaincode: action.chaincodeAction.chaincodeId?.name ?? '',
      endorsedBy: action.endorsements.map(({ endorser }) => mspOf(endorser)),
      writes: action.rwset().namespaces.flatMap(({ namespace, kv }) =>
        kv.writes.map(({ key, value, isDelete }) => ({
          namespace,
          key,
          value: isDelete ? null : Buffer.from(value).toString(),
        })),
      ),
    }))
    return { ...base, actions }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return { status, error: error.message }
  }
}

function typeName(type: number): string {
  return Object.entries(HeaderType).find(([, value]) => value === type)?.[0] ?? String(type)
}

function mspOf(identity: Uint8Array): string {
  return SerializedIdentity.decode(identity).mspid
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

function count(what: string, given: string): number {
  if (/^[0-9]{1,15}$/.test(given)) return Number(given)
  throw new CommandError('COMMAND_BAD_ARGUMENT', `${what} ${given}: expected a non-negative integer`)
}

/** Returns whether the stream ended because this command closed it. */
function isClosed(error: unknown): boolean {
  const CANCELLED = 1
  return (error as { code?: unknown } | null)?.code === CANCELLED
}
