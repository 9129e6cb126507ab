// One orderer process. It prints `ready` to standard output when it is serving, and exits when standard input closes.
import { readFileSync } from 'node:fs'
import process from 'node:process'
import { serveEnvelopes } from '@heddle/sdk/testing'
import { CHANNEL, type OrdererConfig, PORT_ROUTE } from './cluster-plan.ts'
import { connect } from './connect.ts'
import { startOrderingNode } from './ordering-node.ts'

const config = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as OrdererConfig
const own = config.plan.orderers.find(({ name }) => name === config.name)!
const connection = connect(config.plan, own.name, own, own.port)
const node = await startOrderingNode(config, connection)

serveEnvelopes(connection.transport, PORT_ROUTE, (envelope) => node.submit(envelope))
serveEnvelopes(connection.transport, CHANNEL, (envelope) => node.host.broadcast(envelope))
connection.transport.onRequest('status', CHANNEL, async () => Buffer.from(JSON.stringify(node.host.status())))
await connection.transport.start()
node.host.failed.catch((error: Error) => {
  process.stderr.write(`${own.name}: ${error.message}\n`)
  process.exit(3)
})
process.stdout.write('ready\n')

process.stdin.on('end', async () => {
  await node.stop()
  await connection.transport.stop()
  process.exit(0)
})
process.stdin.resume()
