import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { READ_TURN_MS } from './limits.ts'
import { PacedReads } from './paced-reads.ts'

/** Every read takes a whole turn. */
function slowReads(): PacedReads {
  let time = 0
  return new PacedReads(() => (time += READ_TURN_MS))
}

it("passes a member's data ahead of a flood, that of a socket without a tenant at once, and none of a closed socket", async () => {
  const reads = slowReads()
  const order: string[] = []
  const sockets = ['flood 1', 'flood 2', 'flood 3', 'flood 4', 'member 1', 'node 1'].map((id) => {
    const socket = new Readable({ read() {} }).on('data', () => order.push(id))
    reads.add(socket as Socket, () => (id === 'node 1' ? undefined : { mspId: id.split(' ')[0]!, id }))
    return socket
  })
  await nextTurn()
  for (const socket of sockets) socket.push(Buffer.of(0))
  sockets[2]!.destroy()
  for (const expected of [['flood 1', 'member 1', 'node 1'], ['flood 2'], ['flood 4'], []]) {
    expect(order.splice(0)).toEqual(expected)
    await nextTurn()
  }
})

it('delivers all bytes of real sockets in order, and then their end', async () => {
  const reads = slowReads()
  const sent = randomBytes(4 << 20)
  await using server = createServer({ allowHalfOpen: true }, (socket) => {
    reads.add(socket, () => ({ mspId: '', id: '' }))
    socket.pipe(socket)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const echo = async () => sent.equals(await buffer(connect((server.address() as AddressInfo).port, '127.0.0.1').end(sent)))
  expect(await Promise.all([echo(), echo(), echo()])).toEqual([true, true, true])
})
