// A client process: `client.ts CONFIG ORGANIZATION`. It submits transactions until it is killed, and prints the key and the ID of each
// that has committed.
import process from 'node:process'
import { loadConfigFile, startNetwork } from '@heddle/sdk'

const [config, organization] = process.argv.slice(2)
const network = await startNetwork(await loadConfigFile(config!), { only: [] })
const contract = network.gateway(organization!).channel('main').contract('kv')
for (let i = 0; ; i++) process.stdout.write(`client-${i} ${await contract.submit('put', `client-${i}`, `client-${i}`)}\n`)
