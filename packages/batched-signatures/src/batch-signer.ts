import { randomBytes } from 'node:crypto'
import type { MessageSigner } from '@heddle/api/identity'
import { encodeSignature, MAX_DEPTH } from './encoding.ts'
import { buildTree, rootMessage, SALT_BYTES } from './merkle-tree.ts'

const MAX_BATCH = 2 ** MAX_DEPTH
/** With this many signatures outstanding, the key is busy: a further one would only queue behind them in an HSM or a thread pool. */
const BUSY_SIGNATURES = 2
/** The longest that messages wait for a busy key. A key service may work on many signatures at once, or may have lost one. */
const MAX_WAIT_MS = 20

interface Request extends Omit<PromiseWithResolvers<Uint8Array>, 'promise'> {
  readonly message: Uint8Array
}

/**
 * Signs the messages of one turn of the event loop together, and a lone one with an ordinary signature. It never waits for more messages
 * while the key is free. While the key is busy they collect, so the slower the key is, the larger the batches are.
 */
export class BatchSigner implements MessageSigner {
  private waiting: Request[] = []
  private outstanding = 0
  /** Set while messages wait for a busy key. */
  private timer: NodeJS.Timeout | undefined

  constructor(private readonly ordinary: MessageSigner) {}

  sign(message: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      if (this.waiting.push({ message, resolve, reject }) === 1) setImmediate(() => this.endOfTurn())
    })
  }

  private endOfTurn(): void {
    if (this.outstanding < BUSY_SIGNATURES) this.flush()
    else this.timer = setTimeout(() => this.flush(), MAX_WAIT_MS)
  }

  private flush(): void {
    clearTimeout(this.timer)
    this.timer = undefined
    const requests = this.waiting
    this.waiting = []
    // Equal batches have shorter paths than full ones with a remainder.
    const size = Math.ceil(requests.length / Math.ceil(requests.length / MAX_BATCH))
    for (let from = 0; from < requests.length; from += size) void this.answer(requests.slice(from, from + size))
  }

  private async answer(requests: readonly Request[]): Promise<void> {
    this.outstanding++
    try {
      const signatures = await signTogether(
        this.ordinary,
        requests.map(({ message }) => message),
      )
      for (const [i, { resolve }] of requests.entries()) resolve(signatures[i]!)
    } catch (error) {
      for (const { reject } of requests) reject(error)
    }
    if (--this.outstanding < BUSY_SIGNATURES && this.timer !== undefined) this.flush()
  }
}

async function signTogether(ordinary: MessageSigner, messages: readonly Uint8Array[]): Promise<readonly Uint8Array[]> {
  if (messages.length === 1) return [await ordinary.sign(messages[0]!)]
  const { root, paths } = buildTree(messages, randomBytes(SALT_BYTES * messages.length))
  const rootSignature = await ordinary.sign(rootMessage(root))
  return paths.map((path) => encodeSignature(path, rootSignature))
}
