import { ManualClock } from '@heddle/api/internal/environment/clock'
import { CATCH_UP_SOURCE_TIMEOUT_MS, CATCH_UP_TIMEOUTS_PER_ORGANIZATION } from '@heddle/api/internal/ordering/limits'
import { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import { silentLogger } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { plainProvider } from '../../../test/support/channel/plain-identity.fixture.ts'
import { CatchUp } from './catch-up.ts'
import type { OrderedChain } from './ordered-chain.ts'

it.each(['stall', 'send large forged blocks late'])(
  'spends only a few timeouts on the nodes of an organization that %s',
  async (kind) => {
    const clock = new ManualClock()
    const stop = new AbortController()
    const asked: string[] = []
    const forged = Block.create(1, Uint8Array.of(1), [new Uint8Array(30e6)]).encode()
    const transport = {
      self: 'self',
      async *stream({ to }: { to: string }, _request: Uint8Array, signal: AbortSignal) {
        asked.push(to)
        if (to === 'honest') stop.abort()
        else clock.advance(CATCH_UP_SOURCE_TIMEOUT_MS * (kind === 'stall' ? 1 : 0.9))
        signal.throwIfAborted()
        yield forged
      },
    }
    const silent = Array.from({ length: 64 }, (_, i) => `silent${i}`)
    const catchUp = new CatchUp({
      channel: 'main',
      chain: { tip: { number: 0 }, isBft: false } as OrderedChain,
      environment: { clock, transport, logger: silentLogger } as unknown as Environment,
      provider: plainProvider,
      members: () => [...silent, 'honest'],
      mspIdOf: (node) => (node === 'honest' ? 'HonestMSP' : 'MalloryMSP'),
      adopted: () => {},
    })
    await catchUp.pull(1, 1, stop.signal)
    expect(asked).toEqual([...silent.slice(0, CATCH_UP_TIMEOUTS_PER_ORGANIZATION + (kind === 'stall' ? 0 : 1)), 'honest'])
  },
)
