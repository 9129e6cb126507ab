import type { Mutant } from '@heddle/testkit/simulator'

const blockFiles = 'packages/storage/src/block-store'
const order = 'packages/core/src/order'

/** Each mutant removes one safety check from the block store or the ordering host. */
export const mutants: readonly Mutant[] = [
  {
    name: 'block store: fsync removed',
    file: `${blockFiles}/block-file-store.ts`,
    find: 'await segment.file.datasync()',
    replace: 'await undefined',
  },
  {
    name: 'block store: new files not synced in their folder',
    file: 'packages/api/src/files/segment-file.ts',
    find: 'await disk.syncFolder(folderOf(path))\n  // Space',
    replace: '// Space',
  },
  {
    name: 'block store: files of a killed process not synced in their folder',
    file: `${blockFiles}/recover.ts`,
    find: 'if (at < segmentCount) await disk.syncFolder(folder)',
    replace: '',
    focus: { faults: ['power-failure-in-sync'] },
  },
  {
    name: 'block store: blocks indexed before they are durable',
    file: `${blockFiles}/recover.ts`,
    find: 'if (isLast) await segment.file.datasync()',
    replace: '',
  },
  {
    name: 'block store: torn tail not truncated',
    file: 'packages/api/src/files/frame-scanner.ts',
    find: 'await file.truncate(offset)',
    replace: '',
  },
  {
    name: 'block store: checksums not compared',
    file: `${blockFiles}/frame.ts`,
    find: 'frame.readUInt32BE(20) === crc32(',
    replace: 'true || frame.readUInt32BE(20) === crc32(',
  },
  {
    name: 'block store: corruption treated as a torn tail',
    file: 'packages/api/src/files/frame-scanner.ts',
    find: "if (frame.durable > position) return 'corrupt'",
    replace: '{}',
    focus: { faults: ['damage'] },
  },
  {
    name: 'host: acknowledged before durable',
    file: `${order}/block-writer.ts`,
    find: 'await appended',
    replace: 'void appended.catch(() => {})',
  },
  {
    name: 'host: unknown outcome reported as not ordered on stop',
    file: `${order}/broadcast-service.ts`,
    find: "? new OrderError('ORDER_OUTCOME_UNKNOWN', 'ordering ended before",
    replace: "? new OrderError('ORDER_UNAVAILABLE', 'ordering ended before",
    focus: { faults: ['orderly-restart'] },
  },
  {
    name: 'host: config block overtakes earlier envelopes',
    file: 'packages/consensus-kit/src/leader/leader-intake.ts',
    find: '    this.flush()\n    this.dueConfig =',
    replace: '    this.dueConfig =',
    focus: { faults: ['config-update'] },
  },
]
