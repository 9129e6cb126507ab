/** An orderer process for tests that kill it. The parent submits envelopes, requests the chain and stops it over IPC. */
import { createHash } from 'node:crypto'
import process from 'node:process'
import { BlockMetadataIndex, HeaderType, Metadata } from '@heddle/api/model'
import { HeddleError } from '@heddle/api/utilities'
import { configUpdate, type Orderer, type OrdererSetup, startOrderer } from './orderer.ts'

/** A message from the parent. */
export type Command =
  | { readonly submit: number; readonly envelope: Uint8Array }
  | { readonly configure: number; readonly maxMessageCount: number }
  | { readonly chain: number; readonly to: number }
  | { readonly stop: true }

/** The parts of a block on which orderers must agree. */
export interface AgreedBlock {
  /** The header hash. */
  readonly hash: string
  readonly previous: string
  /** SHA-256 of the envelopes as they are stored. */
  readonly data: string
  /** SHA-256 of OrdererBlockMetadata. */
  readonly metadata: string
  /** The transaction IDs; empty for a config block. */
  readonly transactions: readonly string[]
}

/** A message to the parent. */
export type Report =
  | { readonly started: number }
  | { readonly ordered: number; readonly block: number }
  | { readonly refused: number; readonly code: string; readonly duty: string; readonly message: string }
  | { readonly blocks: number; readonly chain: readonly AgreedBlock[] }
  | { readonly halted: string }

const send = (report: Report): void => void process.send?.(report)

async function main(setup: OrdererSetup): Promise<void> {
  const orderer = await startOrderer(setup)
  orderer.host.failed.catch((error: Error) => send({ halted: `${(error as HeddleError).code}: ${error.message}` }))
  process.on('message', (command: Command) => void serve(orderer, command))
  // Exit with the parent.
  process.on('disconnect', () => process.exit(0))
  send({ started: orderer.host.height })
}

async function serve(orderer: Orderer, command: Command): Promise<void> {
  if ('submit' in command) await respond(command.submit, orderer.host.broadcast(command.envelope))
  else if ('configure' in command) {
    const update = configUpdate(orderer.host, command.maxMessageCount)
    await respond(
      command.configure,
      update.then((bytes) => orderer.host.broadcast(bytes)),
    )
  } else if ('chain' in command) send({ blocks: command.chain, chain: await chainOf(orderer, command.to) })
  else {
    await orderer.stop()
    process.exit(0)
  }
}

async function respond(id: number, ordered: Promise<{ readonly blockNumber: number }>): Promise<void> {
  try {
    const { blockNumber } = await ordered
    send({ ordered: id, block: blockNumber })
  } catch (error) {
    const { code, duty, message } =
      error instanceof HeddleError ? error : { code: 'UNTYPED', duty: 'none', message: String(error) }
    send({ refused: id, code, duty, message })
  }
}

async function chainOf({ host }: Orderer, to: number): Promise<AgreedBlock[]> {
  const chain: AgreedBlock[] = []
  for await (const block of host.deliver(0, undefined, to)) {
    const data = createHash('sha256')
    for (const envelope of block.data) data.update(envelope)
    const metadata = Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES)).value
    const isConfig = block.number === 0 || block.envelope(0).type === HeaderType.CONFIG
    chain.push({
      hash: hex(block.hash()),
      previous: hex(block.header.previousHash),
      data: data.digest('hex'),
      metadata: createHash('sha256').update(metadata).digest('hex'),
      transactions: isConfig ? [] : block.data.map((_, i) => block.envelope(i).txId),
    })
  }
  return chain
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

await main(JSON.parse(process.argv[2] ?? '{}') as OrdererSetup)
