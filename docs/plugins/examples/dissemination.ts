// Streams blocks from one orderer, and tries the next if the stream fails. See ../dissemination.md.
import { type Dissemination, definePlugin, type PeerChannelHost } from '@heddle/api/dissemination'

export interface Options {
  /** Milliseconds between attempts. */
  readonly retryDelay?: number
}

export class Pull implements Dissemination {
  readonly #retryDelay: number
  readonly #running = new Map<string, { abort: AbortController; done: Promise<void> }>()

  constructor({ retryDelay = 50 }: Options = {}) {
    this.#retryDelay = retryDelay
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((channel) => this.leave(channel)))
  }

  async join(host: PeerChannelHost): Promise<void> {
    await this.leave(host.channel)
    const abort = new AbortController()
    this.#running.set(host.channel, { abort, done: this.#run(host, abort.signal) })
  }

  async leave(channel: string): Promise<void> {
    const running = this.#running.get(channel)
    this.#running.delete(channel)
    running?.abort.abort()
    await running?.done
  }

  status(channel: string): Readonly<Record<string, unknown>> {
    return { running: this.#running.has(channel) }
  }

  async #run(host: PeerChannelHost, signal: AbortSignal): Promise<void> {
    const { clock, logger } = host.environment
    for (let attempt = 0; !signal.aborted; attempt++) {
      const orderers = host.orderers()
      const orderer = orderers[attempt % orderers.length]
      // Each stream has its own signal, so that leaving the loop also cancels the orderer's side.
      const source = new AbortController()
      const cancel = (): void => source.abort()
      signal.addEventListener('abort', cancel, { once: true })
      try {
        for await (const block of orderer?.deliver(host.height, source.signal) ?? []) {
          const verdict = await host.receive(block, orderer!.name)
          if (verdict === 'refused') logger.warn({ orderer: orderer!.name, block: block.number }, 'rejected a block')
          if (verdict === 'refused' || verdict === 'ahead' || signal.aborted) break
        }
      } catch (err) {
        logger.debug({ err }, 'deliver stream failed')
      }
      source.abort()
      signal.removeEventListener('abort', cancel)
      if (signal.aborted) return
      await new Promise<void>((resolve) => {
        const timer = clock.setTimer(this.#retryDelay, resolve)
        const end = (): void => {
          timer.cancel()
          resolve()
        }
        signal.addEventListener('abort', end, { once: true })
      })
    }
  }
}

export default definePlugin<'dissemination', Options>({
  name: 'example-dissemination',
  provides: 'dissemination',
  capabilities: {},
  options: {
    type: 'object',
    additionalProperties: false,
    properties: { retryDelay: { type: 'integer', minimum: 1, default: 50 } },
  },
  create: (_context, options) => new Pull(options),
})
