import type { Focus, Mutant } from '@heddle/testkit/simulator'

const raft = 'packages/consensus-raft/src'
const leader = 'packages/consensus-kit/src/leader'
const outbox = `${raft}/core/outbox.ts`
const durabilityCheck = 'if (sequence <= this.durable) {'

/** Leadership changes again before the previous leader has recovered. */
const leaderChanges: Focus = {
  faults: ['overthrow', 'kill-leader'],
  options: { electionTimeout: 500, heartbeat: 80, maxInflightBlocks: 8 },
}
/** Corrupts the log while it has only one segment. */
const damagedLog: Focus = { faults: ['damage'], damaged: 'raft/', options: { segmentBytes: 16 * 1024 * 1024 } }

/** Each mutant removes one safety check from the Raft core, its log, its driver or the ordering host. */
export const mutants: readonly Mutant[] = [
  {
    name: 'raft core: votes sent before they are durable',
    file: outbox,
    find: durabilityCheck,
    replace: "if ((message.type === 'vote-result' && message.to !== this.owner) || sequence <= this.durable) {",
  },
  {
    name: 'raft core: votes requested before the term is durable',
    file: outbox,
    find: durabilityCheck,
    replace: "if (message.type === 'vote' || sequence <= this.durable) {",
  },
  {
    name: 'raft core: appends acknowledged before they are durable',
    file: outbox,
    find: durabilityCheck,
    replace: "if (message.type === 'append-result' || sequence <= this.durable) {",
  },
  {
    name: 'raft core: leader counts its entries before they are durable',
    file: `${raft}/core/replication.ts`,
    find: 'own?.advance(Math.min(log.stable, log.last))',
    replace: 'own?.advance(log.last)',
    focus: { nodes: 3, faults: ['blackout-at-commit'] },
    seed: 27,
  },
  {
    name: 'raft core: log matching check removed',
    file: `${raft}/core/follower.ts`,
    find: 'if (log.termAt(message.index) !== message.logTerm) {',
    replace: 'if (log.termAt(message.index) === -1) {',
    focus: leaderChanges,
  },
  {
    name: 'raft core: conflicting suffix not truncated',
    file: `${raft}/core/log.ts`,
    find: 'if (this.termAt(entry.index) === entry.term) continue',
    replace: 'continue',
  },
  {
    name: 'raft core: messages of earlier terms accepted',
    file: `${raft}/core/raft-core.ts`,
    find: '} else if (message.term < node.term) {',
    replace: '} else if (message.term < 0) {',
  },
  {
    name: 'raft core: quorum off by one',
    file: `${raft}/core/quorum.ts`,
    find: 'Math.floor(size / 2) + 1',
    replace: 'Math.max(1, Math.floor(size / 2))',
  },
  {
    name: 'raft core: double vote',
    file: `${raft}/core/votes.ts`,
    find: 'return voter.vote === candidate || (voter.vote === 0 && voter.leader === 0)',
    replace: 'return true',
  },
  {
    name: 'raft core: granted vote not recorded',
    file: `${raft}/core/election.ts`,
    find: 'node.vote = message.from',
    replace: '',
    focus: leaderChanges,
  },
  {
    name: 'raft core: votes for candidates with shorter logs',
    file: `${raft}/core/election.ts`,
    find: ' && node.log.isUpToDate(index, logTerm)',
    replace: '',
  },
  {
    name: 'raft core: no leadership transfer when the disk stalls',
    file: `${raft}/core/leader.ts`,
    find: 'if (this.isDiskStalled()) this.transferLeadership()',
    replace: '',
  },
  {
    name: 'raft log: fsync removed',
    file: `${raft}/log/write-ahead-log.ts`,
    find: 'await file.datasync()',
    replace: 'await undefined',
  },
  {
    name: 'raft log: votes not synced',
    file: `${raft}/log/write-ahead-log.ts`,
    find: 'const sync = isVote || snapshot !== undefined || entries.length > 0',
    replace: 'const sync = snapshot !== undefined || entries.length > 0',
  },
  {
    name: 'raft log: torn tail not truncated',
    file: 'packages/api/src/files/frame-scanner.ts',
    find: 'await file.truncate(offset)',
    replace: '',
  },
  {
    name: 'raft log: checksums not compared',
    file: `${raft}/log/frame.ts`,
    find: 'frame.readUInt32BE(24) === crc32(',
    replace: 'true || frame.readUInt32BE(24) === crc32(',
    focus: damagedLog,
  },
  {
    name: 'raft log: corruption treated as a torn tail',
    file: 'packages/api/src/files/frame-scanner.ts',
    find: "if (frame.durable > position) return 'corrupt'",
    replace: '{}',
    focus: damagedLog,
  },
  {
    name: 'raft: lost disk not detected',
    file: `${raft}/driver/open-replica.ts`,
    find: "...(isInitialMember ? { bootstrap: bootstrap === 'trust' ? bootstrap : 'probe' } : {}),",
    replace: '',
    focus: { faults: ['new-disk'] },
  },
  {
    name: 'raft core: incarnations of the log not compared',
    file: `${raft}/core/raft-core.ts`,
    find: 'this.incarnationOf(from)',
    replace: 'incarnations.get(from)',
    focus: { faults: ['membership', 'amnesia'], options: { electionTimeout: 500, heartbeat: 80 } },
  },
  {
    name: 'raft: entries applied again after a restart',
    file: `${raft}/ordering/applier.ts`,
    find: "index > this.lastApplied && kind !== 'empty'",
    replace: "kind !== 'empty'",
  },
  {
    name: 'raft: pulled blocks created again',
    file: `${raft}/ordering/raft-ordering.ts`,
    find: 'Math.max(opened.appliedIndex, pulledIndex)',
    replace: 'opened.appliedIndex',
  },
  {
    name: 'raft: acknowledged before durable',
    file: `${leader}/submissions.ts`,
    find: '    durable.then(\n      () => {\n        for (const each of pending) this.resolve(each, { blockNumber })',
    replace:
      '    Promise.resolve().then(\n      () => {\n        for (const each of pending) this.resolve(each, { blockNumber })',
  },
  {
    name: 'raft: unknown outcome reported as not ordered',
    file: `${leader}/submissions.ts`,
    find: "this.reject(pending, pending.state === 'sent' ? outcomeUnknown() : unavailable(reason))",
    replace: 'this.reject(pending, unavailable(reason))',
  },
  {
    name: 'raft: heartbeats queued behind envelopes',
    file: `${raft}/ordering/cluster-link.ts`,
    find: "return message.message.type !== 'append' && message.message.type !== 'snapshot'",
    replace: 'return false',
    focus: { lasting: 'narrow network', options: { electionTimeout: 400, heartbeat: 80 } },
  },
  {
    name: 'raft: messages repeated while the first copy still waits',
    file: 'packages/core/src/order/plugin-host.ts',
    find: "return this.environment.transport.backlog({ to, service: 'order', channel: this.channel })",
    replace: 'return 0',
    focus: { faults: ['slow links'], nodes: 3 },
  },
  {
    name: 'raft: config change without a barrier',
    file: `${leader}/leader-intake.ts`,
    find: 'return this.ready && !this.configInFlight',
    replace: 'return this.ready',
    focus: { faults: ['config-update'] },
  },
  {
    name: 'raft: log compacted before its blocks are durable',
    file: `${raft}/ordering/applier.ts`,
    find: 'isDurable: durable === undefined }',
    replace: 'isDurable: true }',
    focus: { faults: ['slow-disk', 'power-failure-in-sync'], options: { snapshotInterval: 1024 } },
  },
  {
    name: 'host: no recheck against a new configuration',
    file: 'packages/core/src/order/plugin-host.ts',
    find: 'if (submission.configSequence === config.sequence) return submission',
    replace: 'return { ...submission, configSequence: config.sequence }',
  },
]
