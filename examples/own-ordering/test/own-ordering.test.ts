import { seededRandom } from '@heddle/api/utilities'
import { faultyDisk, orderedLogConformance, orderingConformance } from '@heddle/testkit'
import { describe, expect, it } from 'vitest'
import { FileLog } from '../src/file-log.ts'
import fileLog from '../src/index.ts'

const memoryDisk = () => faultyDisk({ random: seededRandom(1) })

const logsOn = (disk: ReturnType<typeof memoryDisk>) => {
  // Open each log only once, because a second writer would overwrite the first.
  const open = new Map<string, FileLog>()
  return {
    start: async () => {},
    stop: async () => {},
    open: async (channel: string) => open.get(channel) ?? open.set(channel, new FileLog(disk, `logs/${channel}`)).get(channel)!,
  }
}

orderedLogConformance(
  { describe, it },
  {
    name: 'a file',
    create: async () => {
      const disk = memoryDisk()
      return {
        provider: logsOn(disk),
        reopen: async () => logsOn(disk),
        otherNetwork: async () => logsOn(memoryDisk()),
        dispose: async () => {},
      }
    },
  },
)

orderingConformance({ describe, it }, { name: 'over a file', plugin: fileLog })

describe('a torn record at the end of the file', () => {
  it('is truncated at any crash point, zero-filled or not, and earlier records survive', async () => {
    const disk = memoryDisk()
    const log = new FileLog(disk, 'logs/whole')
    await log.start()
    const first = Number(Buffer.from(await log.append([Buffer.from('first')])).readBigUInt64BE())
    await log.append([Buffer.from('second')])
    const whole = await disk.open('logs/whole')
    const bytes = await whole.read(0, whole.size)
    for (let size = first; size < bytes.length; size++) {
      for (const tail of [0, bytes.length - size]) {
        const path = `logs/torn-${size}-${tail}`
        const file = await disk.open(path, { create: true })
        await file.append([bytes.subarray(0, size), new Uint8Array(tail)])
        await new FileLog(disk, path).start()
        expect({ size, tail, left: file.size }).toEqual({ size, tail, left: first })
      }
    }
  })
})

it('refuses to read a log that ends before the position recorded in a block', async () => {
  const long = new FileLog(memoryDisk(), 'logs/main')
  const short = new FileLog(memoryDisk(), 'logs/main')
  await long.start()
  await short.start()
  const position = await long.append([Buffer.from('first')])
  const records = short.read(position, new AbortController().signal)[Symbol.asyncIterator]()
  await expect(records.next()).rejects.toMatchObject({ code: 'LOG_TRUNCATED' })
})
