import { sha256 } from '@heddle/api/model'
import { fastRandom } from './fast-random.ts'
import { MESH } from './model-topic.ts'
import { SimEndpoint, SimWorld } from './sim-network.ts'
import { VirtualTime } from './virtual-time.ts'

export interface Outcome {
  /** The fraction of messages that reached the other peers. */
  readonly coverage: number
  /** The number of duplicates per useful message. */
  readonly duplicates: number
}

/** Runs the gossipsub model alone, with `peers` fully connected peers of which the first publishes. */
export async function modelOutcome(peers: number, messages: number, bytes: number): Promise<Outcome> {
  const time = new VirtualTime()
  // Validation does no work here, in either the model or the real nodes.
  const shape = { ...MESH, check: 0.05 }
  const world = new SimWorld(
    time,
    fastRandom('calibration'),
    { latency: { min: 0.2, max: 0.6 }, bandwidth: 100_000, loss: 0 },
    shape,
  )
  let received = 0
  const endpoints = Array.from({ length: peers }, (_, i) => new SimEndpoint(world, `peer${i}`))
  const topics = await Promise.all(
    endpoints.map((endpoint) =>
      endpoint.topic('topic', {
        validate: async () => {
          received++
          return 'accept'
        },
        identify: sha256,
        expects: () => true,
      }),
    ),
  )
  const run = (milliseconds: number): Promise<boolean> => time.run(() => false, time.now + milliseconds)
  for (const [i, endpoint] of endpoints.entries())
    for (let j = 0; j < i; j++) {
      const dialed = endpoint.dial(`/sim/peer${j}`)
      await run(50)
      const link = await dialed
      topics[i]!.admit(link)
      topics[j]!.admit({ ...link, peer: endpoint.self } as never)
    }
  await run(5_000)
  for (let i = 0; i < messages; i++) {
    await topics[0]!.publish(new Uint8Array(bytes).fill(i))
    await run(1_000)
  }
  await run(5_000)
  const duplicates = topics.reduce((sum, topic) => sum + topic.duplicates(), 0)
  return { coverage: received / (messages * (peers - 1)), duplicates: duplicates / Math.max(1, received) }
}
