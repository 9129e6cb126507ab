import { type Block } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  DecodeError,
  HeaderType,
  Metadata,
  OrdererBlockMetadata,
  SerializedIdentity,
  SignatureHeader,
} from '@heddle/api/model'
import { validationCodeName } from '@heddle/sdk'
import { CommandError } from '../errors.ts'
import { blockAt } from '../network/chain.ts'
import { withCommandErrors } from '../network/client.ts'
import { type ChainOptions, openChain } from '../network/open-chain.ts'
import { type Output, signaled } from '../output.ts'

export interface BlocksOptions extends ChainOptions {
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
  using chain = await openChain(options)
  const { height, stored } = await chain.info()
  const from = given ?? Math.max(stored, height - limit)
  const end = Math.min(from + limit, height)
  if (from >= height) output.log(`the chain has ${height} blocks: the last one is ${height - 1}`)
  for await (const block of chain.blocks(from, end)) printSummary(block, options, output)
}

async function printNew(options: BlocksOptions, output: Output): Promise<void> {
  using chain = await openChain(options)
  const from = options.from === undefined ? (await chain.info()).height : count('--from', options.from)
  const stopped = new AbortController()
  void signaled().then(() => stopped.abort())
  for await (const block of chain.blocks(from, Number.MAX_SAFE_INTEGER, stopped.signal)) printSummary(block, options, output)
}

async function printOne(given: string, options: BlocksOptions, output: Output): Promise<void> {
  const number = count('<number>', given)
  using chain = await openChain(options)
  const { height } = await chain.info()
  if (number >= height)
    throw new CommandError('COMMAND_REFUSED', `block ${number} does not exist yet; the chain height is ${height}`, {
      number,
      height,
    })
  const decoded = describe(await blockAt(chain, number))
  if (options.json === true) output.json(decoded)
  else output.print(`${JSON.stringify(decoded, undefined, 2)}\n`)
}

function printSummary(block: Block, { json }: BlocksOptions, output: Output): void {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  // An orderer's blocks have no validation codes.
  const valid = flags.length === 0 ? null : flags.filter((flag) => flag === 0).length
  const hash = hex(block.hash())
  if (json === true) output.json({ number: block.number, hash, transactions: block.data.length, valid })
  else {
    const counts = `${block.data.length} transactions${valid === null ? '' : `, ${valid} valid`}`
    output.print(`${String(block.number).padStart(8)}  ${hash.slice(0, 16)}  ${counts}\n`)
  }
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
    transactions: block.data.map((_, i) => transaction(block, i, flags[i])),
  }
}

function transaction(block: Block, index: number, flag: number | undefined): object {
  const status = flag === undefined ? 'NOT_VALIDATED' : validationCodeName(flag)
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
