// Runs a network and a client on each supported major version of Node. All other tests use the lockfile's version.
// @module-tag extended

import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { nodeProgram } from '../support/install.ts'
import { createNetworkFolder, NodeProcesses } from '../support/node-processes.ts'
import { isFull, keepsFolders } from '../support/settings.ts'

/** The oldest releases that `engines` allows, and the newest major version. */
const VERSIONS = ['22.22.0', ...(isFull ? ['24.6.0'] : []), '26.15.1']
const ORDERER = 'orderer0.orderer'
const PEER = 'peer0.org1'

const CHAINCODE = `import { runInNewContext } from 'node:vm'
export default {
  async invoke(stub) {
    const [fcn] = stub.getBufferArgs()
    if (fcn.toString() === 'read') return stub.getState('engine')
    await stub.putState('engine', JSON.stringify({ version: process.versions.node, gc: runInNewContext('typeof gc') }))
  },
}`

const CLIENT = `import { connect } from '@heddle/client'
import { networkFile } from '@heddle/sdk'
const gateway = await connect(networkFile('network.json'))
await gateway.contract('engine').submit('record')
console.log(Buffer.from(await gateway.contract('engine').evaluate('read')).toString())
gateway.close()`

class SmallNetwork extends NodeProcesses {
  async prepare(): Promise<void> {
    const config = {
      organizations: ['Org1'],
      ordering: '@heddle/consensus-raft',
      chaincodes: { engine: { module: './chaincode.mjs', version: '1' } },
      storage: { folder: './data' },
      log: { level: 'debug' },
      ...(await this.assignAddresses()),
    }
    await writeFile(this.config, JSON.stringify(config))
    await writeFile(join(this.folder, 'chaincode.mjs'), CHAINCODE)
    await this.heddle('node', 'prepare', '--config', this.config)
  }

  /** Returns the log records of a node's idle collections. */
  async collections(name: string): Promise<{ heapBeforeMiB: number; heapAfterMiB: number }[]> {
    const log = await readFile(join(this.folder, `${name}.log`), 'utf8')
    return log.match(/^.*"collected garbage while idle".*$/gm)?.map((line) => JSON.parse(line)) ?? []
  }
}

it.for(VERSIONS)('on Node %s, idle nodes shrink their heaps, and a client commits a transaction', async (version) => {
  const node = nodeProgram(version)
  const network = new SmallNetwork(await createNetworkFolder('node-versions'), [ORDERER], [PEER], node)
  onTestFinished(() => network.close(keepsFolders))
  await network.prepare()
  await network.start(ORDERER, PEER)

  for (const name of [PEER, ORDERER]) {
    const collection = await eventually(`${name} collects`, async () => (await network.collections(name))[0] ?? false)
    // An ordinary collection leaves more than four fifths.
    expect(collection.heapAfterMiB).toBeLessThan(0.7 * collection.heapBeforeMiB)
  }

  await network.heddle('chaincode', 'deploy', '--config', 'network.json')
  const client = new Child('client', node, ['--input-type=module', '--eval', CLIENT], { cwd: network.folder })
  expect(JSON.parse(await client.output())).toEqual({ version, gc: 'undefined' })
})
