// An application that never closes its gateway. It writes a key. With `listen`, it then writes it again and prints all events.

import { connect } from '@heddle/client'
import { networkFile } from '@heddle/sdk'

const [file = '', key = '', ...flags] = process.argv.slice(2)
const gateway = await connect(networkFile(file), { organization: 'Org1', session: flags.includes('session') })
const channel = gateway.channel('main')
const write = () => channel.contract('kv').submit('put', key, 'value')
await write()
// The connection has been idle by now, so the listener has to take hold of the process again.
if (flags.includes('listen')) {
  const events = channel.chaincodeEvents('kv', { onReconnecting: (_, attempt) => console.log(`reconnecting ${attempt}`) })
  await write()
  for await (const { payload } of events) console.log(`event ${Buffer.from(payload)}`)
}
