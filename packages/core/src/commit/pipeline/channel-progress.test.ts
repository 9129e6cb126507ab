import { setImmediate as turn } from 'node:timers/promises'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { expect, it } from 'vitest'
import { ChannelProgress } from './channel-progress.ts'

const clock = new ManualClock()

const channelAt = (committed: number): { committed: number; running: boolean } => ({ committed, running: true })

async function isSettled(waiting: Promise<void> | undefined): Promise<boolean> {
  let settled = false
  void waiting?.then(() => {
    settled = true
  })
  await turn()
  return settled
}

it('resolves a waiter when its height is committed, and not before', async () => {
  const channel = channelAt(3)
  const progress = new ChannelProgress(channel, clock)
  const waiting = progress.reach(5)
  channel.committed = 4
  progress.wake()
  expect(await isSettled(waiting)).toBe(false)
  channel.committed = 5
  progress.wake()
  expect(await isSettled(waiting)).toBe(true)
})

it('removes a waiter whose signal aborts', async () => {
  const progress = new ChannelProgress(channelAt(3), clock)
  const others = progress.reach(5)
  const abort = new AbortController()
  const waiting = Array.from({ length: 3 }, () => progress.reach(1_000_000, abort.signal))
  progress.wake()
  await turn()
  expect(progress.size).toBe(4)
  abort.abort()
  await Promise.all(waiting)
  await progress.reach(1_000_000, abort.signal)
  expect(progress.size).toBe(1)
  expect(await isSettled(others)).toBe(false)
})

it('waits only for the next block, and only if it has been received', async () => {
  const channel = channelAt(3)
  const progress = new ChannelProgress(channel, clock)
  expect(progress.settle(4)).toBeUndefined()
  progress.offer(3)
  const waiting = progress.settle(4)
  expect(await isSettled(waiting)).toBe(false)
  expect([progress.settle(3), progress.settle(5)]).toEqual([undefined, undefined])
  channel.committed = 4
  progress.wake()
  expect(await isSettled(waiting)).toBe(true)
  expect(progress.settle(4)).toBeUndefined()
})

it('waits for a postponed block regardless of the requested height', async () => {
  const channel = channelAt(3)
  const progress = new ChannelProgress(channel, clock)
  progress.offer(3)
  expect(progress.settle(0)).toBeUndefined()
  progress.postpone(3)
  const waiting = progress.settle(0)
  expect(await isSettled(waiting)).toBe(false)
  channel.committed = 4
  progress.wake()
  expect(await isSettled(waiting)).toBe(true)
  progress.offer(4)
  expect(progress.settle(0)).toBeUndefined()
})

it('stops waiting when the block is rejected or the channel ends', async () => {
  const channel = channelAt(3)
  const progress = new ChannelProgress(channel, clock)
  progress.offer(3)
  const refused = progress.settle(4)
  progress.refuse(3)
  expect(await isSettled(refused)).toBe(true)
  expect(progress.settle(4)).toBeUndefined()
  progress.offer(3)
  const ended = [progress.settle(4), progress.reach(4)]
  channel.running = false
  progress.wake()
  for (const each of ended) expect(await isSettled(each)).toBe(true)
})

it('waits at most one second for a received block to commit', async () => {
  const channel = channelAt(3)
  const progress = new ChannelProgress(channel, clock)
  progress.offer(3)
  const waiting = progress.settle(4)
  clock.advance(900)
  expect(await isSettled(waiting)).toBe(false)
  clock.advance(200)
  expect(await isSettled(waiting)).toBe(true)
  channel.committed = 4
  progress.wake()
})
