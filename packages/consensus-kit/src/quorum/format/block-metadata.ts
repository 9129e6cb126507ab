import { asBuffer } from '@heddle/api/utilities'

/** Returns the consenter metadata of a block, which names its proposer. It has no round, because consenters may decide in different ones. */
export function consenterMetadata(proposer: number): Uint8Array {
  return Buffer.from(`proposer=${proposer}`)
}

/** Returns the proposer that consenter metadata names, or undefined if the metadata is empty or in another format. */
export function proposerOf(metadata: Uint8Array): number | undefined {
  const id = /^proposer=(\d{1,10})$/.exec(asBuffer(metadata).toString('latin1'))?.[1]
  return id === undefined ? undefined : Number(id)
}
