import { X509Certificate } from 'node:crypto'
import { mkdtemp, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Network, type NetworkConfig, prepareNetwork, resolveConfig, systemClock } from '@heddle/sdk'
import { exportBundle, foundChannel, joinChannel } from '@heddle/sdk/admin'
import { hostOf } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { startServing } from '../../../fabric/test/processes.fixture.ts'
import { asset } from '../support/network/asset.fixture.ts'

const MONTH_MS = 30 * 86_400_000
const inMonths = (months: number) => ({ clock: { ...systemClock, now: () => systemClock.now() + months * MONTH_MS } })

let root: string
const running: Network[] = []
const stopAll = () => Promise.all(running.splice(0).map((network) => network.stop()))
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'heddle-consortium-renewal-'))
})
afterEach(async () => {
  await stopAll()
  await rm(root, { recursive: true })
})

/** Returns two organizations that were founded nine months ago, each with a peer and two orderers. */
async function found(ordering: string): Promise<NetworkConfig[]> {
  const ports = await freePorts(8)
  const loaders = ['Buyer', 'Seller'].map((name) => {
    const nodes = ['peer0', 'orderer0', 'orderer1'].map((label) => [`${label}.${name.toLowerCase()}`, `127.0.0.1:${ports.pop()}`])
    const definition = {
      consortium: true,
      organizations: [name],
      orderers: { organization: name, nodes: 2 },
      ordering,
      nodes: Object.fromEntries(nodes),
      services: { [nodes[0]![0]!]: `127.0.0.1:${ports.pop()}` },
      chaincodes: { asset: { chaincode: asset } },
      storage: { folder: join(root, name) },
      log: { level: 'silent' as const },
    }
    return () => resolveConfig(definition, { from: 'code', base: import.meta.url })
  })
  const configs = loaders.map((load) => load())
  for (const config of configs) await prepareNetwork(config, inMonths(-9))
  const bundles = await Promise.all(configs.map((config) => exportBundle(config)))
  const genesis = await foundChannel({ name: 'main', bundles, ordering, base: import.meta.url })
  for (const config of configs) await joinChannel(config, genesis)
  return loaders.map((load) => load())
}

async function start(config: NetworkConfig, only: readonly string[], months: number): Promise<Network> {
  const network = await startServing(config, { only, ...inMonths(months) })
  running.push(network)
  await hostOf(network).certificates?.settled()
  return network
}

const startNodes = (config: NetworkConfig, months: number) =>
  start(
    config,
    config.nodes.map(({ name }) => name),
    months,
  )
const monthsLeft = ({ certificate }: { certificate?: string }): number =>
  Math.round((Date.parse(new X509Certificate(certificate!).validTo) - Date.now()) / MONTH_MS)

it.each(['raft', 'bft'])('a consortium on %s outlives its first certificates without an operator', async (ordering) => {
  const configs = await found(ordering)
  await Promise.all(configs.map((config) => startNodes(config, 0)))
  await stopAll()

  const [buyer] = await Promise.all(configs.map((config) => startNodes(config, 6)))
  const clients = await Promise.all(configs.map((config) => start(config, [], 6)))
  for (const client of clients) await client.deploy()
  await clients[0]!.gateway('Buyer').contract('asset').submit('put', 'a', '1')
  await expect.poll(() => buyer!.peers[0]!.host.status('main')).toMatchObject({ canCommit: true, findings: [] })
})

it('lets the CA revoke a certificate that a node has renewed, and does not renew a revoked one', async () => {
  const [config] = await found('raft')
  const operator = await start(config!, [], 0)
  const { authority } = operator.organization('Buyer')
  expect(authority.entries().filter(({ name }) => name === 'peer0.buyer')).toHaveLength(1)
  await stopAll()
  const renewed = await start(config!, ['peer0.buyer'], 0)
  expect(monthsLeft(renewed.organization('Buyer').identity('peer0.buyer'))).toBe(12)
  await stopAll()

  const later = await start(config!, [], 0)
  const buyer = later.organization('Buyer')
  expect(buyer.authority.entries().filter(({ name }) => name === 'peer0.buyer')).toHaveLength(2)
  buyer.authority.revoke(buyer.identity('orderer0.buyer').certificate)
  await buyer.enroll('saved')
  const revoked = await start(config!, ['orderer0.buyer'], 0)
  expect(monthsLeft(revoked.organization('Buyer').identity('orderer0.buyer'))).toBe(3)
})

it('revokes a renewed certificate from a process that loaded the CA before the renewal', async () => {
  const configs = await found('raft')
  const operator = await start(configs[0]!, [], 0)
  const [buyer] = await Promise.all(configs.map((config) => startNodes(config, 0)))
  const renewed = buyer!.organization('Buyer').identity('peer0.buyer').certificate
  await operator.channel('main').revoke('Buyer', 'peer0.buyer')
  expect((await start(configs[0]!, [], 0)).organization('Buyer').authority.revokedAt(renewed)).toBeDefined()
  await expect
    .poll(() => running.find(({ peers }) => peers[0]?.organization === 'Seller')!.peers[0]!.host.nodes('main'))
    .toContainEqual(expect.objectContaining({ name: 'peer0.buyer', problem: 'no response' }))
})

it('leaves the certificate alone on a machine without the CA', async () => {
  const [config] = await found('raft')
  await rename(join(config!.folder!, 'organizations'), join(root, 'elsewhere'))
  const network = await start(config!, ['peer0.buyer'], 0)
  expect(monthsLeft(network.organization('Buyer').identity('peer0.buyer'))).toBe(3)
})
