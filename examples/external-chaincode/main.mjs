// Each organization runs the chaincode in its own process with Fabric's fabric-chaincode-node. Its peer connects to
// that process.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { createNetwork } from '@heddle/sdk'

const shim = fileURLToPath(import.meta.resolve('fabric-shim/cli.js'))
const chaincode = fileURLToPath(new URL('chaincode', import.meta.url))

async function freeAddress() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  server.close()
  return `127.0.0.1:${port}`
}

function startChaincode(address) {
  const args = ['server', '--chaincode-address', address, '--chaincode-id', 'warehouse', '--module-path', chaincode]
  const env = { ...process.env, CORE_CHAINCODE_LOGGING_LEVEL: 'critical' }
  return spawn(process.execPath, [shim, ...args], { env, stdio: ['ignore', 'ignore', 'inherit'] })
}

async function end(server) {
  server.kill()
  await once(server, 'exit')
}

const address = { 'peer0.grower': await freeAddress(), 'peer0.bank': await freeAddress() }
const servers = new Map(Object.entries(address).map(([peer, place]) => [peer, startChaincode(place)]))
const network = await createNetwork({
  base: import.meta.url,
  organizations: ['Grower', 'Bank'],
  chaincodes: {
    warehouse: { server: { address, dialTimeout: 20_000 }, endorsement: "AND('GrowerMSP.peer', 'BankMSP.peer')" },
  },
})
try {
  const warehouse = network.gateway('Grower').contract('warehouse')
  const transaction = await warehouse.newProposal('deposit', 'R-1', '600 bags of coffee').endorse()
  console.log('endorsed by', transaction.getEndorsers().sort().join(', '))
  console.log((await (await transaction.submit()).getStatus()).status)
  await warehouse.submit('deposit', 'R-2', '40 bales of cotton')
  await warehouse.submit('pledge', 'R-1', 'Bank')
  console.log(Buffer.from(await warehouse.evaluate('read', 'R-1')).toString())
  console.log(Buffer.from(await warehouse.evaluate('list', 'R-1', 'R-9')).toString())
  await warehouse.submit('pledge', 'R-3', 'Bank').catch((error) => console.log(error.code, '·', error.message.split('\n').at(-1)))

  // The peer reconnects when a chaincode server that died is restarted.
  await end(servers.get('peer0.bank'))
  servers.set('peer0.bank', startChaincode(address['peer0.bank']))
  await warehouse.submit('pledge', 'R-2', 'Bank')
  console.log('endorsed again after a restart of the chaincode')
} finally {
  await network.stop()
  await Promise.all([...servers.values()].map(end))
}
