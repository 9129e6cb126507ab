import {
  createSegmentFile,
  type Disk,
  type Logger,
  openSegmentFile,
  type Random,
  readFrame,
  repairTail,
  SEGMENT_HEADER_BYTES,
  type SegmentFile,
  scanFrames,
} from '@heddle/api/utilities'
import { LogError, type LogRecord } from '@heddle/consensus-kit'
import { decodeRecords, LOG_FILE_FORMAT, logFrames } from './frame.ts'

const FILE_NAME = /^log-(\d{15})$/

/** One file of the log. Its `base` is the log offset of its first byte. */
export interface LogFile extends SegmentFile {
  readonly path: string
}

/** Returns the log offset just past the file's last byte. */
export function endOf({ base, file }: LogFile): number {
  return base + file.size
}

export async function createFile(disk: Disk, folder: string, base: number, random: Random): Promise<LogFile> {
  const path = pathOf(folder, base)
  return { ...(await createSegmentFile(disk, path, LOG_FILE_FORMAT, base, random)), path }
}

/**
 * Opens a log's files in order and truncates a torn tail of the last one. Only that file is scanned: each earlier file
 * was fully synced before the next was created, and its frames are verified when they are read.
 *
 * @throws LogError LOG_CORRUPT if a file is missing or durable data is corrupt
 */
export async function openFiles(disk: Disk, folder: string, logger: Logger): Promise<LogFile[]> {
  const bases = (await disk.list(folder)).flatMap((name) => FILE_NAME.exec(name)?.[1] ?? []).map(Number)
  const files: LogFile[] = []
  try {
    for (const [i, base] of bases.entries()) {
      const path = pathOf(folder, base)
      const previous = files.at(-1)
      const expected = previous === undefined ? 0 : endOf(previous)
      if (base !== expected) throw corrupt(path, base, `starts at ${base}, but the previous file ends at ${expected}`)
      const opened = await openFile(disk, path, base)
      if (opened !== undefined) files.push(opened)
      else if (i < bases.length - 1) throw corrupt(path, base, 'has no header')
      else {
        logger.warn({ file: path }, 'removed a file of the ordered log that a crash left without a header')
        await disk.remove(path)
        await disk.syncFolder(folder)
      }
    }
    const last = files.at(-1)
    if (last !== undefined) {
      await repair(last, logger)
      // A killed process may not have synced the file's directory entry. Losing the entry would lose later appends too.
      await disk.syncFolder(folder)
    }
    return files
  } catch (error) {
    for (const { file } of files) await file.close()
    throw error
  }
}

/**
 * Returns the records of the frame at a log offset, and the offset of the next frame.
 *
 * @throws LogError LOG_CORRUPT
 */
export async function readRecords(
  log: LogFile,
  offset: number,
): Promise<{ readonly records: readonly LogRecord[]; readonly next: number }> {
  const frame = await readFrame(log.file, logFrames(log), offset - log.base)
  if (frame === undefined) throw corrupt(log.path, offset, 'has a corrupt frame')
  return { records: decodeRecords(frame, log.base), next: log.base + frame.end }
}

/** Returns undefined if a crash left the file's header incomplete. */
async function openFile(disk: Disk, path: string, base: number): Promise<LogFile | undefined> {
  const opened = await openSegmentFile(disk, path, LOG_FILE_FORMAT)
  if (opened === 'torn') return undefined
  if (opened !== 'corrupt') {
    if (opened.base === base) return { ...opened, path }
    await opened.file.close()
  }
  throw corrupt(path, base, 'has a corrupt header')
}

async function repair(log: LogFile, logger: Logger): Promise<void> {
  const { path, file, base } = log
  const layout = logFrames(log)
  let end = SEGMENT_HEADER_BYTES
  for await (const frame of scanFrames(file, layout, end)) end = frame.end
  const bytes = file.size - end
  const tail = await repairTail(file, layout, end, base + end)
  if (tail === 'corrupt') throw corrupt(path, base + end, 'has a corrupt frame that had been durable')
  if (tail === 'torn') logger.warn({ file: path, offset: end, bytes }, 'truncated the torn tail of the ordered log')
}

function corrupt(path: string, offset: number, reason: string): LogError {
  return new LogError('LOG_CORRUPT', `ordered log file ${path} ${reason} (byte ${offset} of the log)`, { path, offset })
}

function pathOf(folder: string, base: number): string {
  return `${folder}/log-${String(base).padStart(15, '0')}`
}
