import process from 'node:process'
import { expect, it, onTestFinished, vi } from 'vitest'
import { terminal } from './output.ts'

const HOSTILE = 'a\u001b]52;c;ZXZpbA==\u0007\u009b2J\rb\u202e\tc\n'
const ESCAPED = 'a\\u001b]52;c;ZXZpbA==\\u0007\\u009b2J\\u000db\\u202e\tc\n'

/** Returns what a task writes to a stream. */
function written(name: 'stdout' | 'stderr', isTTY: boolean, task: () => void): Buffer {
  const stream = process[name]
  const before = stream.isTTY
  stream.isTTY = isTTY
  onTestFinished(() => {
    stream.isTTY = before
  })
  using write = vi.spyOn(stream, 'write').mockReturnValue(true)
  task()
  return Buffer.concat(write.mock.calls.map(([chunk]) => Buffer.from(chunk)))
}

it('escapes a result on a terminal, as text, bytes or JSON', () => {
  expect(`${written('stdout', true, () => terminal.print(HOSTILE))}`).toBe(ESCAPED)
  const bytes = Buffer.concat([Buffer.of(0x9b), Buffer.from(HOSTILE)])
  expect(written('stdout', true, () => terminal.print(bytes))).toEqual(Buffer.from(`\ufffd${ESCAPED}`))
  const json = `${written('stdout', true, () => terminal.json(HOSTILE))}`
  expect([JSON.parse(json), json]).toEqual([HOSTILE, expect.stringMatching(/^[ -~]+\n$/)])
})

it('keeps the exact bytes of a piped result', () => {
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i))
  expect(written('stdout', false, () => terminal.print(bytes))).toEqual(bytes)
  expect(`${written('stdout', false, () => terminal.print(HOSTILE))}`).toBe(HOSTILE)
})

it('escapes errors even in a pipe, because a log is read on a terminal later', () => {
  expect(`${written('stderr', false, () => terminal.log(HOSTILE))}`).toBe(`heddle: ${ESCAPED}\n`)
})
