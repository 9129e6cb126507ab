import { BlockStoreError } from '@heddle/api/block-store'
import { Block } from '@heddle/api/ledger'
import { SeekBehavior, SeekInfo } from '@heddle/api/model'
import { systemClock } from '@heddle/api/utilities'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { beforeAll, describe, expect, it } from 'vitest'
import type { BlockRepairDeps } from '../../src/features/upkeep/scrub/block-repair.ts'
import { serveIntact } from '../../src/features/upkeep/scrub/serve-intact.ts'

type Handler = (reader: { readonly identity: Uint8Array }, request: Uint8Array) => AsyncIterable<Uint8Array>

const chain: Block[] = []
let provider: BlockRepairDeps['provider']
const readers = new Map<string, Uint8Array>()
/** The config block that removes Org3. Two blocks follow it. */
let removal: number

beforeAll(async () => {
  const chaincode = defineChaincode({ put: (stub) => stub.putState('key', Buffer.from('value')) })
  await using network = await createNetwork({
    organizations: ['Org1', 'Org2', 'Org3'],
    chaincodes: { records: { chaincode, endorsement: "OR('Org1MSP.member')" } },
    log: { level: 'silent' },
  })
  const peer = network.peer('peer0.org1')
  const put = async (organization: string): Promise<void> => {
    await network.gateway(organization).contract('records').submit('put')
    await network.channel('main').synchronize()
    readers.set(organization, (await peer.block('main', peer.height('main') - 1))!.envelope(0).creator)
  }
  await put('Org3')
  removal = peer.height('main')
  await network.peer('peer0.org3').stop()
  await network.channel('main').update((config) => configEdits.removeOrganization(config, 'application', 'Org3'))
  await put('Org1')
  await put('Org1')
  for await (const block of peer.blocks('main')) chain.push(block)
  provider = peer.host.channels.get('main')!.identityProvider
})

/** Returns the first block that a damaged node does not give to an organization, and the code of the error. */
async function read(
  organization: string,
  from: number,
  { damaged, isEndKnown = true }: { damaged: number[]; isEndKnown?: boolean },
) {
  let handler: Handler
  const get = async (number: number) =>
    damaged.includes(number) ? Promise.reject(new BlockStoreError('LEDGER_BLOCK_CORRUPT', 'damaged')) : chain[number]
  const transport = { onStream: (_service: string, _channel: string, given: Handler) => (handler = given) }
  const deps = { channel: 'main', blocks: { height: chain.length, get }, transport, provider, clock: systemClock }
  await serveIntact(deps as unknown as BlockRepairDeps, isEndKnown)
  const [start, stop] = [from, chain.length].map((number) => ({ specified: { number } }))
  const request = SeekInfo.encode({ start: start!, stop: stop!, behavior: SeekBehavior.FAIL_IF_NOT_READY })
  let next = from
  try {
    for await (const bytes of handler!({ identity: readers.get(organization)! }, request))
      expect(Block.decode(bytes).number).toBe(next++)
  } catch (error) {
    return { stopsAt: next, code: (error as { code?: string }).code }
  }
  throw new Error('the node has said where its chain ends')
}

describe('a node that cannot open a channel', () => {
  it('serves by its newest config if it can verify that', async () => {
    expect(await read('Org3', 2, { damaged: [1] })).toEqual({ stopsAt: 2, code: 'ORDER_FORBIDDEN' })
    expect(await read('Org1', 2, { damaged: [1] })).toEqual({ stopsAt: chain.length, code: 'ORDER_UNAVAILABLE' })
  })

  it.each([
    ['the end of its chain is lost', () => ({ damaged: [], isEndKnown: false })],
    ['its last block is damaged', () => ({ damaged: [chain.length - 1] })],
  ])('serves each block to the readers of its time if %s', async (_, damage) => {
    expect(await read('Org3', 0, damage())).toEqual({ stopsAt: removal, code: 'ORDER_FORBIDDEN' })
    expect(await read('Org3', removal + 1, damage())).toEqual({ stopsAt: removal + 1, code: 'ORDER_FORBIDDEN' })
    const stopsAt = damage().damaged[0] ?? chain.length
    expect(await read('Org1', 0, damage())).toEqual({ stopsAt, code: 'ORDER_UNAVAILABLE' })
  })

  it('serves nobody the blocks whose config is damaged, and does not fall back on the config before', async () => {
    const damage = { damaged: [removal] }
    for (const reader of ['Org1', 'Org3']) {
      expect(await read(reader, 0, damage)).toEqual({ stopsAt: removal, code: 'ORDER_UNAVAILABLE' })
      expect(await read(reader, removal + 1, damage)).toEqual({ stopsAt: removal + 1, code: 'ORDER_UNAVAILABLE' })
    }
  })
})
