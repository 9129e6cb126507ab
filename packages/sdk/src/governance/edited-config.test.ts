import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { presentedCertificate } from '@heddle/identity-x509'
import { createNetwork, loadConfigFile, type Network, prepareNetwork } from '@heddle/sdk'
import { configDocument } from '@heddle/sdk/inspect'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { applyEdits } from '../../test/support/edits.fixture.ts'

let folder: string
let network: Network
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-edited-'))
  await writeFile(join(folder, 'network.yaml'), 'organizations: [Org1]\nstorage: { folder: ./data }\n')
  network = await createNetwork({ organizations: ['Org1'] })
})
afterAll(async () => {
  await network.stop()
  await rm(folder, { recursive: true })
})

const current = () => network.channel('main').config.config
const file = async (name: string, content: string): Promise<string> => {
  await writeFile(join(folder, name), content)
  return join(folder, name)
}

it('rejects a stale file and a file for another channel', async () => {
  const inspected = { channel: 'main', block: 0, sequence: Number(current().sequence), config: configDocument(current()) }
  const edited = { config: join(folder, 'network.yaml'), document: inspected }
  expect(configDocument((await applyEdits('main', current(), edited)).config)).toEqual(inspected.config)
  await expect(applyEdits('other', current(), edited)).rejects.toMatchObject({ code: 'CONFIG_UPDATE_MALFORMED' })
  await network.channel('main').setBatchTimeout(500)
  await expect(applyEdits('main', current(), edited)).rejects.toMatchObject({ code: 'CONFIG_UPDATE_STALE' })
})

it('keeps a certificate revoked when a later CRL omits it', async () => {
  const org1 = network.organization('Org1')
  const [bob, eve] = [await org1.enroll('bob'), await org1.enroll('eve')]
  await network.channel('main').revoke('Org1', 'bob')
  const { serialNumber } = presentedCertificate(eve.certificate)
  const list = org1.authority.signRevocationList(9, 3_600_000, [{ serialNumber, at: 1000, reason: 0 }])
  const crl = [`Org1=${await file('issuer=service.pem', list)}`]
  const edited = await applyEdits('main', current(), { config: join(folder, 'network.yaml'), crl })
  await network.channel('main').update(() => edited.config)
  const { membership } = network.channel('main').config
  for (const { identity } of [bob, eve])
    expect(() => membership.identity(identity)).toThrow(expect.objectContaining({ code: 'IDENTITY_REVOKED' }))
  membership.identity(org1.identity('client').identity)
})

it('updates the addresses of an organization from network.yaml on request', async () => {
  const config = await file(
    'moved.yaml',
    `organizations: [Org1]
storage: { folder: ./moved }
services: { orderer0.orderer: 'orderers.example.com:7050' }
nodes: { orderer0.orderer: 'inside.example.com:8050', peer0.org1: 'peer.example.com:8051' }
`,
  )
  await prepareNetwork(await loadConfigFile(config))
  const { config: edited } = await applyEdits('main', current(), { config, addresses: ['Orderer', 'Org1'] })
  await network.channel('main').update(() => edited)
  const { ordererAddresses, organizations } = network.channel('main').config
  expect(ordererAddresses).toEqual(['orderers.example.com:7050'])
  expect(organizations.application).toMatchObject([{ anchorPeers: [{ host: 'peer.example.com', port: 8051 }] }])
  await expect(applyEdits('main', current(), { config, addresses: ['Org7'] })).rejects.toMatchObject({
    code: 'NETWORK_BAD_ARGUMENT',
  })
})
