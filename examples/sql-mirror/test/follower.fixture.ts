// Follows a peer in a process of its own, and kills itself before one of its SQL statements.
import { connect } from '@heddle/client'
import custody from '../src/contract.ts'
import { follow, openMirror } from '../src/mirror.ts'

const { address, identity, path, statements } = JSON.parse(process.argv[2]!)
using gateway = await connect({ address, tls: false }, { identity, channel: 'main' })
const db = openMirror(path)
let left: number = statements
for (const method of ['exec', 'prepare'] as const) {
  const run = db[method].bind(db)
  db[method] = (sql: string) => {
    if (--left === 0) process.kill(process.pid, 'SIGKILL')
    return run(sql) as never
  }
}
await follow(db, gateway.contract(custody), new AbortController().signal)
