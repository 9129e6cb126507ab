// What each plugin and each option of a call adds to the transactions of a network with two peers.
import assert from 'node:assert/strict'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { batchedFormat } from '@heddle/batched-signatures'
import type { NetworkOptions } from '@heddle/sdk'

import { createTokens, LIBRARY, PIN } from '../../../test/system/hsm/soft-hsm.ts'
import { localNetwork, TIMEOUTS } from '../local-network.ts'
import { type Input, inFlight, type Row, textOf } from '../row.ts'

type Local = Awaited<ReturnType<typeof localNetwork>>
type Submit = (key: string, value: string) => Promise<unknown>

interface Variant {
  readonly options?: Partial<NetworkOptions> | ((input: Input) => Promise<Partial<NetworkOptions>>)
  readonly client?: (local: Local) => Promise<Submit> | Submit
}

async function transactions(input: Input, { options = {}, client }: Variant) {
  const local = await localNetwork(input, {
    organizations: ['Org1', 'Org2'],
    ...(typeof options === 'function' ? await options(input) : options),
  })
  const submit: Submit = (await client?.(local)) ?? ((key, value) => local.plain.submit('update', key, value))
  const other = local.network.gateway('Org2', { timeouts: TIMEOUTS }).contract('plain')
  return async () => {
    const value = textOf(input.random, 256)
    await inFlight(input.size, 100, (i) => submit(`key${i}`, value))
    await local.network.channel('main').synchronize()
    assert.equal(String(await other.evaluate('get', `key${input.size - 1}`)), value)
  }
}

const row = (name: string, variant: Variant, baseline = 'the defaults', other: Variant = {}): Row => ({
  name: `transactions, ${name}`,
  baseline,
  sizes: [30, 300],
  prepare: async (input) => [await transactions(input, variant), await transactions(input, other)],
})

const hsm = ({ shared, project }: Input) =>
  shared('hsm', async () => {
    createTokens(await mkdtemp(join(project, 'hsm-')), ['main'])
    process.env.HSM_PIN = PIN
    return { identity: { use: '@heddle/pkcs11', options: { library: LIBRARY, token: 'main', pin: { env: 'HSM_PIN' } } } }
  })

const FOUR_PEERS = { organizations: [{ name: 'Org1', peers: 3 }, 'Org2'] }

export default [
  row('three Raft orderers', { options: { ordering: '@heddle/consensus-raft', orderers: 3 } }),
  row('four BFT orderers', { options: { ordering: '@heddle/consensus-bft', orderers: 4 } }),
  row("Kafka's embedded log", { options: { ordering: '@heddle/consensus-kafka' } }),
  row('gossip', { options: { ...FOUR_PEERS, dissemination: '@heddle/gossip' } }, 'direct delivery', { options: FOUR_PEERS }),
  row('keys in SoftHSM', { options: hsm }),
  row('batched signatures', {
    options: { identity: '@heddle/batched-signatures' },
    async client({ network }) {
      await network.channel('main').addCapability(batchedFormat.capability)
      const contract = network.gateway('Org1', { timeouts: TIMEOUTS, signatureFormat: batchedFormat }).contract('plain')
      return (key, value) => contract.submit('update', key, value)
    },
  }),
  row('idempotency keys', {
    client:
      ({ plain }) =>
      (key, value) =>
        plain.submit('update', key, value, { idempotencyKey: key + value.slice(0, 20) }),
  }),
] satisfies Row[]
