// The attacker's process, which floods one listener until it is killed. It is apart from the honest client, which it would otherwise delay.
import { once } from 'node:events'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { type Connection, type Key, type KeyPems, keyOf, traffic } from './attack.ts'
import { attacksOn, type Plan } from './plan.ts'
import { probe } from './probe.ts'

/** The parent's only message. Once the flood has begun, this process keeps reporting its traffic. */
export interface Orders extends Plan {
  readonly port: number
  readonly credentials: readonly KeyPems[]
}

/** The unanswered requests at which callers wait, which bounds the memory of this process. */
const MAX_OPEN_CALLS = 100_000
const REPORT_INTERVAL_MS = 250
const RECONNECT_DELAY_MS = 20

const [orders] = (await once(process, 'message')) as [Orders]
const { shape } = orders
const attack = attacksOn(orders.listener, orders.attack)[0]!
const keys = orders.credentials.map(keyOf)
const requestOf = (key: Key): Uint8Array =>
  shape.content === 'garbage' ? Buffer.alloc(shape.bytes) : attack.request(key, shape.bytes)
const replayed = new Map(shape.content === 'fresh' ? [] : keys.map((key) => [key, requestOf(key)]))
let openCalls = 0

function count(outcome: string): void {
  traffic.outcomes[outcome] = (traffic.outcomes[outcome] ?? 0) + 1
}

async function keepCalling(connection: Connection, key: Key, closing: AbortSignal): Promise<void> {
  do {
    const { outcome, cancel } = await connection.send(replayed.get(key) ?? requestOf(key))
    traffic.requests++
    openCalls++
    const answered = outcome.then(count).then(() => openCalls--)
    await (shape.pauseMs > 0 ? sleep(shape.pauseMs) : nextTurn())
    if (shape.manner === 'cancel') cancel()
    else if (shape.manner === 'wait' || openCalls > MAX_OPEN_CALLS) await answered
  } while (!closing.aborted && shape.manner !== 'disconnect')
}

async function keepConnected(key: Key): Promise<never> {
  for (;;) {
    const connection = await attack.connect({ ...orders, key }).catch(() => undefined)
    if (connection === undefined) {
      count('not connected')
      await sleep(RECONNECT_DELAY_MS)
      continue
    }
    traffic.connections++
    const closing = new AbortController()
    const callers = Array.from({ length: attack.isMultiplexed ? shape.callers : 1 }, () =>
      keepCalling(connection, key, closing.signal).catch(() => count('not sent')),
    )
    await Promise.race([Promise.all(callers), connection.closed])
    closing.abort()
    connection.close()
  }
}

await probe(attack, { ...orders, key: keys[0]! })
traffic.bytes = 0
setInterval(() => traffic.requests + traffic.bytes > 0 && process.send!(traffic), REPORT_INTERVAL_MS)
for (let i = 0; i < shape.connections; i++) {
  void keepConnected(keys[i % keys.length]!)
  if (i % 256 === 255) await nextTurn()
}
