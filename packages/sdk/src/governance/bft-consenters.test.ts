import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Config } from '@heddle/api/model'
import { consenterMapping } from '@heddle/consensus-kit'
import { createNetwork, type Network, serializeIdentity } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { applyEdits } from '../../test/support/edits.fixture.ts'
import { type Edits } from './edited-config.ts'

const nodes = [0, 1, 2, 3, 4].map((i) => `orderer${i}.orderer`)

let folder: string
let network: Network
/** A BFT channel whose consenters are the first four nodes. */
let bft: Config

/** Writes a certificate for a new key to the node's folder. */
async function enroll(node: string): Promise<Uint8Array> {
  const { authority } = network.organization('Orderer')
  const { certificate } = authority.issue({ enrollmentId: node, role: 'orderer' })
  const msp = join(folder, 'data/organizations/ordererOrganizations/orderer/orderers', node, 'msp')
  for (const [name, pem] of Object.entries({ signcerts: certificate, cacerts: authority.certificate })) {
    await mkdir(join(msp, name), { recursive: true })
    await writeFile(join(msp, name, 'cert.pem'), pem)
  }
  return serializeIdentity('OrdererMSP', certificate)
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-consenters-'))
  await writeFile(join(folder, 'network.yaml'), 'organizations: [Org1]\norderers: 5\nstorage: { folder: ./data }\n')
  network = await createNetwork({ organizations: ['Org1'] })
  const all = await Promise.all(nodes.map(async (name) => ({ name, mspId: 'OrdererMSP', identity: await enroll(name) })))
  bft = configEdits.setConsenterMapping(network.channel('main').config.config, consenterMapping(all.slice(0, 4)))
})
afterAll(async () => {
  await network.stop()
  await rm(folder, { recursive: true })
})

/** Applies the options, checks that the policy follows the mapping, and returns the mapping. */
async function mappingAfter(edits: Edits, current = bft) {
  const { config } = await applyEdits('main', current, { config: join(folder, 'network.yaml'), ...edits })
  const mapping = configEdits.readConsenterMapping(config)
  const policyOf = ({ channelGroup }: Config) =>
    Buffer.from(channelGroup!.groups.get('Orderer')!.policies.get('BlockValidation')!.policy!.value)
  expect(policyOf(config)).toEqual(policyOf(configEdits.setConsenterMapping(bft, mapping)))
  return mapping
}

it('adds and removes a BFT consenter', async () => {
  expect((await mappingAfter({ add: [nodes[4]!] })).at(-1)).toMatchObject({ id: 5, host: nodes[4] })
  expect((await mappingAfter({ remove: [nodes[1]!] })).map(({ id }) => id)).toEqual([1, 3, 4])
})

it('gives a consenter the certificate of its new key, under the same id', async () => {
  const identity = await enroll(nodes[2]!)
  const mapping = await mappingAfter({ recertify: [nodes[2]!] })
  expect(mapping.map(({ id }) => id)).toEqual([1, 2, 3, 4])
  expect(Buffer.from(identity).includes(Buffer.from(mapping[2]!.identity))).toBe(true)
})

it('explains what it cannot do', async () => {
  await expect(mappingAfter({ remove: [nodes[4]!] })).rejects.toThrow('it is not a consenter')
  await expect(mappingAfter({ remove: [nodes[0]!], add: [nodes[0]!] })).rejects.toThrow('--recertify')
  await expect(mappingAfter({ recertify: [nodes[0]!] }, network.channel('main').config.config)).rejects.toThrow(
    'not a BFT channel',
  )
})
