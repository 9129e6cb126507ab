import { mkdtemp, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freeAddresses } from '../../../packages/fabric/test/processes.fixture.ts'

/** The folder, config file and nodes that all processes of the test share. */
export interface Layout {
  readonly folder: string
  readonly config: string
  readonly orderers: readonly string[]
  readonly peers: readonly string[]
}

const CHAINCODE = `
export default {
  async invoke(stub) {
    const { fcn, params: [key, value] } = stub.getFunctionAndParameters()
    if (fcn === 'put') await stub.putState(key, Buffer.from(value))
    else if (fcn !== 'get') throw new Error('no function ' + fcn)
    return { status: 200, message: '', payload: await stub.getState(key) }
  },
}
`

export const ordererNames = (count: number): string[] => Array.from({ length: count }, (_, i) => `orderer${i}.orderer`)

/** Writes a config for processes on loopback: two organizations with one peer each, and the given number of orderers. */
export async function layOut(ordering: string, ordererCount: number): Promise<Layout> {
  const layout = await createLayout(['Org1', 'Org2'], ordererCount, {
    ordering,
    channels: { main: { batch: { timeout: 200 } } },
    chaincodes: {
      // One endorsement suffices, so that losing a peer does not stop the load.
      store: { module: './chaincode.mjs', endorsement: "OR('Org1MSP.peer','Org2MSP.peer')", version: '1' },
    },
  })
  await writeFile(join(layout.folder, 'chaincode.mjs'), CHAINCODE)
  return layout
}

/** Writes the config of examples/letter-of-credit with addresses: three organizations with one peer each. */
export function layOutLetters(ordering: string, ordererCount: number, chaincode: string): Promise<Layout> {
  return createLayout(['ImporterBank', 'ExporterBank', 'Carrier'], ordererCount, {
    ordering,
    channels: { trade: {} },
    chaincodes: {
      letters: { module: chaincode, endorsement: "AND('ImporterBankMSP.peer', 'ExporterBankMSP.peer')", version: '1' },
    },
  })
}

/** Creates a folder with a config that has one peer per organization, the orderers, and a loopback address for each node. */
async function createLayout(organizations: readonly string[], ordererCount: number, definition: object): Promise<Layout> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-processes-'))
  const orderers = ordererNames(ordererCount)
  const peers = organizations.map((name) => `peer0.${name.toLowerCase()}`)
  const nodes = [...orderers, ...peers]
  const config = join(folder, 'network.json')
  await writeFile(
    config,
    JSON.stringify({
      organizations,
      orderers: ordererCount,
      ...definition,
      storage: { folder: './data' },
      ...(await freeAddresses(nodes)),
      log: { level: 'error' },
    }),
  )
  return { folder, config, orderers, peers }
}
