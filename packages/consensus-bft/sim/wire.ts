import type { MessagePosition, World } from '@heddle/testkit/simulator'
import { read } from '../../testkit/src/simulator/byzantine/votes/wire.ts'

export { read }

/** A complaint is a request to leave a round, which a split must let through. */
export function describe(world: World, bytes: Uint8Array): MessagePosition | undefined {
  const message = read(world, bytes)
  if (message?.type === 'seal') return { phase: 'seal', height: message.height, round: undefined }
  if (message?.type !== 'vote' || message.step === 'complaint') return undefined
  const { step, height, round } = message
  const phase = step === 'prepare' ? 'vote' : step === 'decision' ? 'seal' : (step as 'proposal' | 'commit' | 'round-change')
  return { phase, height, round }
}
