// Runs one peer in a child process of gossip.bench.ts.
import process from 'node:process'
import { type Participant, type Start, startParticipant } from './participant.ts'

type Command =
  | { readonly do: 'start'; readonly start: Start }
  | { readonly do: 'publish'; readonly bytes: number }
  | { readonly do: 'mesh' | 'counts' | 'stop' }

let peer: Participant | undefined

const send = (message: object): void => {
  process.send?.(message)
}

async function execute(command: Command): Promise<object> {
  if (command.do === 'start') {
    peer = await startParticipant(command.start, (number, at) => send({ arrived: number, at }))
    return { address: peer.address }
  }
  if (peer === undefined) throw new Error('not started')
  if (command.do === 'publish') return peer.publish(command.bytes)
  if (command.do === 'mesh') return { mesh: peer.mesh() }
  if (command.do === 'counts') return peer.counts()
  await peer.stop()
  return {}
}

// Exit when the parent does, however it ends.
process.on('disconnect', () => process.exit())

process.on('message', (command: Command & { id: number }) => {
  execute(command).then(
    (answer) => send({ id: command.id, answer }),
    (error) => send({ id: command.id, error: String((error as Error).stack) }),
  )
})
