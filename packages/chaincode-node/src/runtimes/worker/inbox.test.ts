import { expect, it, onTestFinished, vi } from 'vitest'
import { Inbox } from './inbox.ts'

/**
 * Runs a step for each letter, which is its organization. The late ones arrive in the next turn of the event loop. In the result, a bar
 * shows where replies were sent.
 */
async function orderOf(costMs: Record<string, number>, steps: string, late = '', earlier = ''): Promise<string> {
  let now = 0
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now)
  onTestFinished(() => clock.mockRestore())
  const order: string[] = []
  const inbox = new Inbox(() => order.at(-1) === '|' || order.push('|'))
  const step = async (name: string): Promise<void> => {
    for (let i = 0; i < 5; i++) await undefined
    now += costMs[name] ?? 0
    order.push(name)
  }
  const add = (names: string): void => {
    for (const name of names) inbox.add(name, () => void step(name))
  }
  add(earlier)
  await inbox.drained
  order.length = 0
  setImmediate(add, steps)
  await new Promise((resolve) => setImmediate(() => resolve(add(late))))
  await inbox.drained
  return order.join('')
}

it('sends the replies of cheap steps together', async () => {
  expect(await orderOf({ A: 1 }, 'AAAA')).toBe('AAAA')
})

it('lets later organizations pass a slow one, and sends their replies before its next step', async () => {
  expect(await orderOf({ A: 500 }, 'AAA', 'BC')).toBe('A|BC|A|A|')
})

it.each(['', 'A'.repeat(100), 'B'.repeat(100)])('shares time equally between short and long steps (%#)', async (earlier) => {
  const order = await orderOf({ A: 4, B: 12 }, 'A'.repeat(100), 'B'.repeat(100), earlier)
  const long = order.replaceAll('|', '').slice(0, 80).match(/B/g)!.length
  expect(Math.abs(long - 20)).toBeLessThanOrEqual(2)
})
