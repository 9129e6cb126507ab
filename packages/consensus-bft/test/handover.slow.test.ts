import { BlockMetadataIndex, Metadata } from '@heddle/api/model'
import { createNetwork, Tokens } from '@heddle/sdk'
import { expect, it } from 'vitest'
import bft from '../src/index.ts'

it('a running peer rejects blocks without the new quorum from the first block after a handover to BFT', async () => {
  const verdicts: [block: number, signatures: number, verdict: string][] = []
  await using network = await createNetwork({
    organizations: ['Org1'],
    log: { level: 'silent' },
    overrides: {
      // Offers each quorum-signed block with too few of its signatures first.
      channel: (container) =>
        container.wrap(Tokens.Committer, (committer) => ({
          async receive(block, from) {
            const { value, signatures } = Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES))
            for (const count of signatures.length >= 3 ? [1, 2] : []) {
              const fewer = Metadata.encode({ value, signatures: signatures.slice(0, count) })
              const verdict = await committer.receive(block.withMetadata({ [BlockMetadataIndex.SIGNATURES]: fewer }), from)
              verdicts.push([block.number, count, verdict])
            }
            return committer.receive(block, from)
          },
        })),
    },
  })
  const channel = network.channel('main')
  const { handoverBlock } = await channel.migrate({ ordering: bft, orderers: 4 })
  await channel.synchronize()
  const first = handoverBlock! + 1
  expect(verdicts.slice(0, 2)).toEqual([
    [first, 1, 'refused'],
    [first, 2, 'refused'],
  ])
  expect(channel.height).toBeGreaterThan(first)
})
