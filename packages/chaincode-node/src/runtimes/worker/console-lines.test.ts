import { PassThrough } from 'node:stream'
import { finished } from 'node:stream/promises'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { forEachLine } from './console-lines.ts'

async function linesOf(chunks: readonly Uint8Array[]): Promise<string[]> {
  const stream = new PassThrough()
  const lines: string[] = []
  forEachLine(stream, (line) => lines.push(line))
  for (const chunk of chunks) stream.write(chunk)
  stream.end()
  await finished(stream)
  return lines
}

it('emits lines as they were printed, however the stream chunks them', async () => {
  const line = fc.string({ unit: 'grapheme' }).map((text) => text.replaceAll('\n', ''))
  await fc.assert(
    fc.asyncProperty(fc.array(line), fc.array(fc.nat()), async (lines, cuts) => {
      const bytes = Buffer.from(lines.map((each) => `${each}\n`).join(''))
      const at = [...new Set([0, ...cuts.map((cut) => cut % (bytes.length + 1)), bytes.length])].sort((a, b) => a - b)
      expect(await linesOf(at.slice(1).map((end, i) => bytes.subarray(at[i], end)))).toEqual(lines)
    }),
    { numRuns: 50 },
  )
})

it('splits an endless line, and emits the remainder when the stream ends', async () => {
  const lines = await linesOf([Buffer.alloc(40_000, 'a')])
  expect(lines.map(({ length }) => length)).toEqual([16_384, 16_384, 7232])
})
