import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

const pendingOfSocket = new WeakMap<Socket, Set<() => void>>()

/**
 * Calls the listener once, when an HTTP response has been sent or can no longer be sent. A pipelined response that waits behind another
 * gets no event when its connection closes, so the socket is watched too.
 */
export function onResponseEnd(response: ServerResponse, listener: () => void): void {
  const { socket } = response.req
  if (socket.destroyed) return void listener()
  const pending = pendingOfSocket.get(socket) ?? watch(socket)
  const end = (): void => void (pending.delete(end) && listener())
  pending.add(end)
  response.once('close', end)
}

function watch(socket: Socket): Set<() => void> {
  const pending = new Set<() => void>()
  pendingOfSocket.set(socket, pending)
  socket.once('close', () => {
    for (const end of pending) end()
  })
  return pending
}
