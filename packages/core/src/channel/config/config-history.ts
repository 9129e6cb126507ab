import type { Block } from '@heddle/api/ledger'
import { lastConfigOf } from '../block/block-metadata.ts'
import type { ChannelConfig } from './channel-config.ts'
import { readConfigBlock } from './load-config.ts'

/** The durable blocks of a channel on a peer or orderer. */
export interface ConfigChain {
  config(): ChannelConfig
  height(): number
  /** Returns undefined for a block that was pruned. */
  block(number: number): Promise<Block | undefined>
}

/** Finds the config blocks of a chain by their sequence. */
export class ConfigHistory {
  /** Block numbers by config sequence. */
  private readonly numbers = new Map<number, number>()

  constructor(private readonly chain: Omit<ConfigChain, 'config'> & { config(): Pick<ChannelConfig, 'sequence'> }) {}

  /** Yields the config blocks with greater sequences, up to the first that the chain lacks. */
  async *after(sequence: number): AsyncGenerator<Block, void, undefined> {
    for (let next = sequence + 1; ; next++) {
      const block = await this.find(next)
      if (block === undefined) return
      yield block
    }
  }

  async find(sequence: number): Promise<Block | undefined> {
    const { chain, numbers } = this
    if (sequence > chain.config().sequence) return undefined
    // Every block names the last config block, so the block before a config block leads to the previous one.
    let above = sequence
    while (above <= chain.config().sequence && !numbers.has(above)) above++
    if (above === sequence) return chain.block(numbers.get(sequence)!)
    for (let end = numbers.get(above) ?? chain.height(); end > 0 && !numbers.has(sequence); ) {
      const last = await chain.block(end - 1)
      const block = last && (await chain.block(lastConfigOf(last)))
      if (block === undefined || block.number >= end) return undefined
      const found = Number(readConfigBlock(block).config.sequence)
      numbers.set(found, block.number)
      if (found < sequence) return undefined
      end = block.number
    }
    return numbers.has(sequence) ? chain.block(numbers.get(sequence)!) : undefined
  }
}
