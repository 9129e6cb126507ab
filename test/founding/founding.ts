// Founds a channel of three organizations that have separate data folders, for the tests of ordering and identity plugins.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { defineChaincode, type Network, type NetworkDefinition, prepareNetwork, resolveConfig, startNetwork } from '@heddle/sdk'
import { exportBundle, foundChannel, joinChannel, parseBundle } from '@heddle/sdk/admin'
import type { PluginChoice } from '@heddle/sdk/types'
import { freePorts } from '@heddle/testkit'

const notes = defineChaincode({ write: (stub, key = '') => stub.putState(key, Buffer.from(key)) })

export interface Founding {
  readonly folder: string
  readonly ordering: PluginChoice<'ordering'>
  /** The orderers of Buyer, which also has a peer, and of Notary, which has none. Seller has only a peer. */
  readonly orderers: readonly [buyer: number, notary: number]
  /** Further settings of Buyer. */
  readonly buyer?: Partial<NetworkDefinition>
}

/** Returns the definition of one consortium member on free ports. */
export async function memberDefinition(
  folder: string,
  name: string,
  peers: number,
  orderers: number,
): Promise<NetworkDefinition> {
  const named = (role: string, length: number) => Array.from({ length }, (_, i) => `${role}${i}.${name.toLowerCase()}`)
  const nodes = [...named('peer', peers), ...named('orderer', orderers)]
  const ports = await freePorts(nodes.length)
  return {
    consortium: true,
    organizations: peers === 0 ? [] : [{ name, peers }],
    ...(orderers === 0 ? {} : { orderers: { organization: name, nodes: orderers } }),
    nodes: Object.fromEntries(nodes.map((node, i) => [node, `127.0.0.1:${ports[i]}`])),
    storage: { folder: join(folder, name) },
    log: { level: 'silent' },
  }
}

/**
 * Founds a channel from bundles, commits a transaction of Buyer, and checks that Seller's peer commits the same. Seller joins while it
 * runs, the others before they start.
 */
export async function foundAndCommit({ folder, ordering, orderers, buyer: settings }: Founding): Promise<void> {
  const definitions = [
    {
      ...(await memberDefinition(folder, 'Buyer', 1, orderers[0])),
      ordering,
      chaincodes: { notes: { chaincode: notes } },
      ...settings,
    },
    { ...(await memberDefinition(folder, 'Notary', 0, orderers[1])), ordering },
    await memberDefinition(folder, 'Seller', 1, 0),
  ]
  const resolve = (definition: NetworkDefinition) => resolveConfig(definition, { from: 'code', base: import.meta.url })
  const bundles = []
  for (const config of definitions.map(resolve)) {
    await prepareNetwork(config)
    bundles.push(parseBundle(JSON.stringify(await exportBundle(config))))
  }
  const policies = { Endorsement: "OR('BuyerMSP.peer')", LifecycleEndorsement: "OR('BuyerMSP.peer')" }
  const genesis = await foundChannel({ name: 'main', bundles, ordering, policies, base: import.meta.url })
  for (const definition of definitions.slice(0, 2)) await joinChannel(resolve(definition), genesis)
  const starting = definitions.map((definition) => startNetwork(resolve(definition)))
  try {
    const [buyer, , seller] = (await Promise.all(starting)) as [Network, Network, Network]
    assert.deepEqual((await seller.joinChannel(genesis)).peers, ['peer0.seller'])
    await buyer.deploy()
    await buyer.gateway('Buyer').contract('notes').submit('write', 'note')
    const [own, other] = [buyer.peer('peer0.buyer'), seller.peer('peer0.seller')]
    await other.reach('main', own.height('main'))
    assert.equal(other.commitHash('main'), own.commitHash('main'))
  } finally {
    await Promise.allSettled(starting.map(async (network) => (await network).stop()))
  }
}
