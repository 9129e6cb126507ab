import type { IdentityProvider } from '@heddle/api'
import type { Block } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex, ConfigEnvelope, HeaderType } from '@heddle/api/model'
import { lastConfigOf } from '../../channel/block/block-metadata.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { channelConfigFrom } from '../../channel/config/load-config.ts'
import type { PeerLedger } from '../../commit/peer-ledger.ts'
import { intactBlock } from '../../commit/pipeline/intact-block.ts'

/** An open ledger, with its current config and the number of the block that carried it. */
export interface ConfiguredLedger {
  readonly ledger: PeerLedger
  readonly provider: IdentityProvider
  readonly config: ChannelConfig
  readonly configBlock: number
  /** Config blocks that the peer has from its administrator, oldest first. They precede a base snapshot, which may be of any later block. */
  readonly anchors?: readonly Block[]
}

/** A config, with the block and the update that led to it if the peer has them. */
export interface ConfigStep {
  readonly config: ChannelConfig
  readonly block?: Block
  readonly update?: ConfigEnvelope['lastUpdate']
}

/**
 * Yields the configs that a validated block applies. Honest orderers put each into a block of its own, but validation does not require it.
 *
 * @param loaded a config of the channel, which need not be loaded again if the block has it
 */
export function* configsIn(
  block: Block,
  flags: Uint8Array,
  loaded: ChannelConfig,
  provider: IdentityProvider,
): Generator<ConfigStep> {
  for (const { config, lastUpdate: update } of configEnvelopes(block, flags))
    yield {
      config: config!.sequence === loaded.sequence ? loaded : channelConfigFrom(loaded.channel, config!, provider),
      block,
      update,
    }
}

/**
 * Yields the configs that a ledger has had, from the one with the sequence `since` or from its start up to the current one. A damaged block
 * leaves a gap.
 */
export async function* pastConfigs(
  { ledger, provider, config, configBlock, anchors = [] }: ConfiguredLedger,
  since: number,
): AsyncGenerator<ConfigStep> {
  const numbers = [configBlock]
  let { sequence } = config
  for (; sequence > since; sequence--) {
    const found = await findConfigBlock(ledger, sequence - 1, numbers.at(-1)!)
    if (found === undefined) break
    numbers.push(found)
  }
  if (sequence > since)
    for (const block of anchors) if (block.number < ledger.first) yield* configsIn(block, flagsOf(block), config, provider)
  if (sequence > since && numbers.at(-1)! > (ledger.base?.block ?? 0)) {
    const base = ledger.baseContent
    if (base === undefined) numbers.push(0)
    else yield { config: await base.config(provider) }
  }
  for (const number of new Set(numbers.reverse())) {
    const block = await intactBlock(ledger, number)
    if (block !== undefined) yield* configsIn(block, flagsOf(block), config, provider)
    else if (number === configBlock) yield { config }
  }
}

/** Returns the number of the block that applied the config with a sequence, given the block that applied the next one. */
async function findConfigBlock(ledger: PeerLedger, sequence: number, next: number): Promise<number | undefined> {
  const applies = async (number: number): Promise<boolean> => {
    const block = await intactBlock(ledger, number)
    return block !== undefined && configEnvelopes(block, flagsOf(block)).some(({ config }) => config!.sequence === sequence)
  }
  // Every block names the last config block, but that is only the word of the orderers, who could use it to hide one.
  const before = await intactBlock(ledger, next - 1)
  const named = before && lastConfigOf(before)
  if (named !== undefined && (await applies(named))) return named
  for (let number = next; number >= ledger.first; number--) if (await applies(number)) return number
  return undefined
}

function configEnvelopes(block: Block, flags: Uint8Array): ConfigEnvelope[] {
  return block.data.flatMap((_, index) => {
    // A genesis block may have no flags.
    const view = (flags[index] ?? TxValidationCode.VALID) === TxValidationCode.VALID ? block.envelope(index) : undefined
    return view?.type === HeaderType.CONFIG ? ConfigEnvelope.decode(view.data) : []
  })
}

function flagsOf(block: Block): Uint8Array {
  return block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
}
