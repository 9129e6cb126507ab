import { seededRandom } from '@heddle/api/utilities'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { MemoryContent, type SharedBuffers } from './memory-content.ts'

const PIECES = [0, 1, 24, 2_047, 2_048, 13_000, 32_768, 32_769, 140_000].map((length) => seededRandom(`${length}`).bytes(length))

it('files that share appended buffers behave like independent copies under truncation, cloning and modification', () => {
  const step = fc.tuple(
    fc.constantFrom('append', 'append', 'append', 'change', 'truncate', 'clone'),
    fc.nat(),
    fc.nat(),
    fc.nat(),
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
      const stored: SharedBuffers = new WeakMap()
      const pieces = PIECES.map((piece) => new Uint8Array(piece))
      const files = [0, 1].map(() => ({ content: new MemoryContent(stored), model: Buffer.alloc(0) }))
      for (const [what, which, a, b] of steps) {
        const file = files[which % files.length]!
        const piece = pieces[a % pieces.length]!
        if (what === 'append') {
          file.content.append(piece)
          file.model = Buffer.concat([file.model, piece])
        } else if (what === 'truncate') {
          const size = b % (file.model.length + 2)
          file.content.truncate(size)
          file.model = file.model.subarray(0, size)
        } else if (what === 'clone') files.push({ content: file.content.clone(), model: file.model })
        else if (piece.length > 0) piece[b % piece.length]!++
        const offset = a % (file.model.length + 1)
        const length = b % (file.model.length - offset + 1)
        expect(file.model.subarray(offset, offset + length).equals(file.content.read(offset, length))).toBe(true)
      }
      for (const { content, model } of files) expect(model.equals(content.read(0, content.size))).toBe(true)
    }),
  )
})

it('a buffer appended to a second file is stored only once', () => {
  const stored: SharedBuffers = new WeakMap()
  const block = new Uint8Array(13_000)
  new MemoryContent(stored).append(block)
  const { slab, from } = stored.get(block)!
  const second = new MemoryContent(stored)
  second.append(block)
  slab[from] = 7
  expect([...second.read(0, 2)]).toEqual([7, 0])
})
