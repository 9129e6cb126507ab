import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createNetworkFromFile } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'

export const CHANNEL = 'main'
export const ORGANIZATIONS = ['Org1', 'Org2']
/** The names that the network gives its nodes. */
export const ORDERERS = ['orderer0.orderer', 'orderer1.orderer', 'orderer2.orderer']
export const PEERS = ['peer0.org1', 'peer0.org2']

/** Returns a node's data folder. */
export const nodeFolder = (folder: string, node: string): string => join(folder, 'data', 'nodes', node)

const local = (path: string): string => fileURLToPath(new URL(path, import.meta.url))

/**
 * Writes the config of the network under test, creates its identities and deploys its chaincode, all in this process.
 * The nodes then run from that folder in separate processes.
 *
 * @param ordering The ordering plugin and its options.
 */
export async function prepareKillNetwork(folder: string, ordering: { use: string; options: object }): Promise<string> {
  await mkdir(folder, { recursive: true })
  const nodes = [...ORDERERS, ...PEERS]
  const ports = await freePorts(nodes.length)
  const file = join(folder, 'network.json')
  const definition = {
    organizations: ORGANIZATIONS,
    orderers: ORDERERS.length,
    ordering,
    chaincodes: { kv: { module: local('./chaincode.ts'), endorsement: "AND('Org1MSP.peer', 'Org2MSP.peer')" } },
    stateDb: 'memory',
    // Small files, so that some kills hit a rollover to a new file.
    blockStore: { use: 'files', options: { segmentBytes: 128 * 1024 } },
    storage: { folder: 'data' },
    log: { level: 'error' },
    nodes: Object.fromEntries(nodes.map((name, i) => [name, `127.0.0.1:${ports[i]}`])),
  }
  await writeFile(file, JSON.stringify(definition))
  const network = await createNetworkFromFile(file)
  await network.stop()
  return file
}
