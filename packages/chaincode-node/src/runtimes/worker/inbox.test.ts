import { SerializedIdentity } from '@heddle/api/model'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Inbox } from './inbox.ts'

/** Runs a step for each client, whose first letter is its organization. The late ones arrive in the next turn of the event loop. */
async function orderOf(costMs: Record<string, number>, clients: string, late = ''): Promise<string> {
  let now = 0
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now)
  onTestFinished(() => clock.mockRestore())
  const order: string[] = []
  const inbox = new Inbox(() => order.push('|'))
  const add = (names: string): void => {
    for (const name of names.match(/\w+/g) ?? []) {
      const run = async (): Promise<void> => {
        for (let i = 0; i < 5; i++) await undefined
        now += costMs[name] ?? 0
        order.push(name)
      }
      inbox.add({ creator: SerializedIdentity.encode({ mspid: name[0]!, idBytes: Buffer.from(name) }), run })
    }
  }
  await new Promise((resolve) => setImmediate(() => resolve(add(clients))) && setImmediate(add, late))
  await inbox.drained
  return order.join(' ')
}

it('keeps the order of cheap steps', async () => {
  expect(await orderOf({ A1: 5 }, 'A1 A1 A1 B1 A2')).toBe('A1 A1 A1 B1 A2')
})

it('lets other organizations and then other clients pass a slow client, also if they arrive later', async () => {
  expect(await orderOf({ A1: 500 }, 'A1 A1 A1 A2', 'B1 C1')).toBe('A1 | B1 C1 A2 A1 | A1 |')
})

it('alternates between slow organizations, however many clients they have', async () => {
  expect(await orderOf({ A1: 50, A2: 50, A3: 50, B1: 50 }, 'A1 A2 A3 B1 B1')).toBe('A1 | B1 | A2 | B1 | A3 |')
})
