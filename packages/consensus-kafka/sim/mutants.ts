import type { Mutant } from '@heddle/testkit/simulator'

const order = 'packages/consensus-kit/src/log'
const ordering = `${order}/log-ordering.ts`
const embedded = 'packages/consensus-kafka/src/embedded'

/** Mutants that each remove one safety check from log-based ordering or from the embedded log. */
export const mutants: readonly Mutant[] = [
  {
    name: 'log ordering: block position is past a pending record',
    file: ordering,
    find: 'includesRecord ? this.consumed : before',
    replace: 'this.consumed',
    // Requires a restart right after a batch that one record caused to overflow.
    seeds: 500,
    focus: { faults: ['kill', 'power-failure', 'orderly-restart'] },
  },
  {
    name: 'log ordering: records of an older configuration are ordered',
    file: ordering,
    find: 'if (configSequence < current) {',
    replace: 'if (configSequence < 0) {',
  },
  {
    name: 'log ordering: each orderer cuts by its own clock',
    file: ordering,
    find: 'cut: () => this.requestCut(),',
    replace: 'cut: () => this.cut(),',
  },
  {
    name: 'log ordering: foreign records treated as its own',
    file: ordering,
    find: 'const isLocal = record.isBy(this.producer)',
    replace: 'const isLocal = true',
  },
  {
    name: 'log ordering: config records share blocks with others',
    file: ordering,
    find: 'if (record.class === RecordClass.CONFIG) {',
    replace: 'if (record.class > RecordClass.CONFIG) {',
  },
  {
    name: 'log producer: unknown outcome reported as not appended',
    file: `${order}/log-producer.ts`,
    find: "unknown ||= duty !== 'retry'",
    replace: "unknown ||= duty === 'fix-chaincode'",
  },
  {
    name: 'embedded log: fsync removed',
    file: `${embedded}/embedded-log.ts`,
    find: '    await file.file.datasync()\n    const next',
    replace: '    const next',
    focus: { faults: ['power-failure', 'power-failure-in-sync'] },
  },
]
