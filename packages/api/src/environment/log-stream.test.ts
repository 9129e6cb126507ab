import { execFileSync } from 'node:child_process'
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { escapeControls } from '../model/escape-controls.ts'
import { LogStream } from './log-stream.ts'

/** A log on a pipe that is read only on demand. */
function pipedLog() {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-log-'))
  const path = join(folder, 'pipe')
  execFileSync('mkfifo', [path])
  const openReader = () => openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  let reader = openReader()
  const writer = openSync(path, constants.O_WRONLY | constants.O_NONBLOCK)
  onTestFinished(() => {
    for (const fd of [reader, writer]) closeSync(fd)
    rmSync(folder, { recursive: true })
  })
  const log = new LogStream(() => writer)
  const seen = { text: '', dropped: 0 }
  log.onDropped.add((lines) => (seen.dropped += lines))
  return {
    log,
    seen,
    read(): string {
      const buffer = Buffer.alloc(1 << 20)
      try {
        seen.text += buffer.toString('utf8', 0, readSync(reader, buffer))
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
      }
      return seen.text
    },
    withoutReader(task: () => void): void {
      closeSync(reader)
      task()
      reader = openReader()
    },
  }
}

it('drops and counts whole lines while its reader pauses, and then says how many', async () => {
  const { log, seen, read } = pipedLog()
  const lines = Array.from({ length: 300 }, (_, i) => `${i}`.padEnd(10_000, '.'))
  for (const line of lines) log.write(`${line}\n`)
  expect(seen.dropped).toBeGreaterThan(150)
  await expect.poll(() => read().endsWith('}\n'), { interval: 5, timeout: 30_000 }).toBe(true)
  const written = seen.text.trimEnd().split('\n')
  expect(JSON.parse(written.pop()!)).toMatchObject({ level: 'warn', dropped: seen.dropped })
  expect(written).toEqual(lines.slice(0, lines.length - seen.dropped))
})

it('outlives its reader, and continues with the next one', () => {
  const { log, seen, read, withoutReader } = pipedLog()
  withoutReader(() => log.write('one\ntwo\n'))
  expect(seen.dropped).toBe(2)
  log.write('three\n')
  expect(read()).toMatch(/^three\n\{.*"dropped":2,.*\}\n$/)
})

it('lets no text control a terminal, and keeps the value of JSON', () => {
  const { log, read } = pipedLog()
  log.write('\u001b[32minfo\u001b[39m\t\u001b]0;title\u0007\rhidden\u009b2J\u202e é\r\n')
  expect(read()).toBe('info\t\\u001b]0;title\\u0007\\u000dhidden\\u009b2J\\u202e é\r\n')
  const value = '\u001b[31m\u009b\u007f\\\u009d'
  expect(JSON.parse(escapeControls(JSON.stringify(value)))).toBe(value)
})
