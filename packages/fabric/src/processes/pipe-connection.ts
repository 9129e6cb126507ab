import type { Duplex } from 'node:stream'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { Clock } from '@heddle/api/utilities'
import { ChaincodeHandler } from '@heddle/chaincode-node'
import type { ChaincodeLimits } from '../chaincode/limits.ts'
import type { HandlerOwner } from '../chaincode/registered-chaincode.ts'
import { FrameReader, writeFrame } from '../grpc/frame-reader.ts'
import { HEARTBEAT_GRACE_MS } from './limits.ts'

/** Speaks the chaincode protocol on a socket that the process inherited, which no other process can connect to. */
export function connectPipe(pipe: Duplex, owner: HandlerOwner, limits: ChaincodeLimits, clock: Clock): ChaincodeHandler {
  const chaincode = owner.name
  const handler: ChaincodeHandler = new ChaincodeHandler({
    chaincode,
    limits,
    heartbeat: { clock, grace: HEARTBEAT_GRACE_MS },
    stream: {
      send: (message) => writeFrame(pipe, message),
      drained: () =>
        new Promise((resolve) => {
          if (!pipe.writableNeedDrain) return resolve()
          const done = (): void => {
            pipe.off('drain', done).off('close', done)
            resolve()
          }
          pipe.on('drain', done).on('close', done)
        }),
      pause: () => pipe.pause(),
      resume: () => pipe.resume(),
      end: () => pipe.destroy(),
    },
    rejectionReason: (id) => owner.rejectionReason(id),
    ready: () => owner.attach(handler),
    ended: (reason) => owner.detach(handler, reason),
  })
  const reader = new FrameReader(limits.messageBytes)
  pipe.on('data', (chunk: Buffer) => {
    try {
      reader.push(chunk, (message) => handler.receive(message))
    } catch (cause) {
      const message = `the process of chaincode ${chaincode} sent a bad frame: ${(cause as Error).message}`
      handler.end(new ChaincodeError('CHAINCODE_PROTOCOL_BROKEN', message, { chaincode }, { cause }))
    }
  })
  // An error is followed by `close`.
  pipe.on('error', () => {})
  pipe.on('close', () =>
    handler.end(new ChaincodeError('CHAINCODE_CRASHED', `the process of chaincode ${chaincode} ended`, { chaincode })),
  )
  return handler
}
