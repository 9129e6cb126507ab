import { type Environment, manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { Request, Response, Status } from './protocol.ts'
import { RemotePeers } from './remote-peers.ts'

it('after a timeout, reconciliation asks for no more write sets than the link carries in time', async () => {
  const clock = manualClock()
  const asked: number[] = []
  const request = (_route: unknown, message: Uint8Array) => {
    const answers = Request.decode(message).references.map(() => ({ status: Status.OK }))
    asked.push(answers.length)
    // Each write set takes 4 s.
    return new Promise((resolve) => clock.setTimer(4000 * answers.length, () => resolve(Response.encode({ answers }))))
  }
  const environment = { clock, transport: { request } } as unknown as Environment
  const peers = new RemotePeers({
    channel: 'main',
    environment,
    mspId: 'Org1MSP',
    peers: () => [],
    height: () => 1,
    timeoutMs: 5000,
  })
  const references = Array.from({ length: 20 }, (_, i) => ({ txId: `${i}` }))
  for (let attempt = 0; attempt < 5; attempt++) {
    let isSettled = false
    void Promise.allSettled([peers.reconcile('other', references, new AbortController().signal)]).then(() => (isSettled = true))
    while (!isSettled) {
      clock.advance(1000)
      await new Promise((resolve) => setImmediate(resolve))
    }
  }
  expect(asked).toEqual([20, 1, 2, 4, 4])
})
