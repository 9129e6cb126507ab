const SAME = 'it decides the same in every case, mostly because a round has only one certificate'
const OWN_ROUND = 'it also accepts a certificate of the current round, which is as good as an earlier one'
const NO_CATCH_UP =
  'a lagging consenter is slower to follow the others; if their votes are lost, Tendermint stalls, which is a warning'
const EARLY = 'the threshold only decides when to move on, and safety rests on the locks'
const TIMERS = 'a timer starts earlier, or starts again a bounded number of times'
const LATER = 'a later vote or a timer takes the same step'
const EXTRA = 'it sends a vote in round 0 that nothing reads'
const FIRST_ROUND = 'round 0 is wasted or slower, and a later round decides'
const ACTIVE = 'it is safe, and can only be delayed by a faulty consenter that keeps attacking'
const REPEAT = 'the host ignores a vote that is cast again'

type Survivors = Readonly<Record<string, Readonly<Record<string, string>>>>

/** For each protocol, the mutants that neither fork nor break the fuzzer's rule of progress, each with the reason. */
export const HARMLESS: Survivors = {
  tendermint: {
    'receive: else if (round >= (this.state.valid?.round ?? -1)) this.save({ valid: certificate })': SAME,
    'receive: if (reached >= host.round) this.startRound(reached)': TIMERS,
    'receive: if (false && reached > host.round) this.startRound(reached)': NO_CATCH_UP,
    "leaderFailed: without this.giveUp('prevote')": LATER,
    'accepts: return lock === undefined || lock.value === value || lock.round < backedIn': SAME,
    'startRound: if (valid === undefined || valid.round > round) host.propose()': OWN_ROUND,
    'startRound: without this.advance()': LATER,
    'advance: if (precommits !== undefined && precommits.value !== undefined) this.startRound(host.round + 1)': LATER,
    'advance: if (false && precommits !== undefined && precommits.value === undefined) this.startRound(host.round + 1)': LATER,
    "prevote: const isBacked = lockRound <= host.round && host.certificate('prevote', lockRound)?.value === value": SAME,
    "precommit: host.vote({ step: 'precommit', value: prevotes.value })": ACTIVE,
    'waitAfterQuorum: if (this.waitingFor.has(step) && host.votes(step, host.round).length < host.quorum) return': TIMERS,
    'waitAfterQuorum: if (false && this.waitingFor.has(step) || host.votes(step, host.round).length < host.quorum) return':
      TIMERS,
    'waitAfterQuorum: if (this.waitingFor.has(step) || host.votes(step, host.round).length < (host.quorum - 1)) return': EARLY,
    'waitAfterQuorum: without this.waitingFor.add(step)': TIMERS,
  },
  ibft: {
    "constructor: this.reportsNeeded = host.quorum + Number(bug === 'small round change quorum')": SAME,
    'receive: if (false && reached > host.round) this.enter(reached)': NO_CATCH_UP,
    "enter: if (round >= 0 && !host.hasVoted('round-change'))": EXTRA,
    'advance: if (this.timedRound <= round && (round === 0 || host.roundOf(this.reportsNeeded) >= round)) {': TIMERS,
    'advance: if (this.timedRound < round || (round === 0 || host.roundOf(this.reportsNeeded) >= round)) {': TIMERS,
    'advance: if (true || this.timedRound < round && (round === 0 || host.roundOf(this.reportsNeeded) >= round)) {': TIMERS,
    'advance: without this.timedRound = round': TIMERS,
    'lead: (vote.lockRound <= host.round && vote.value !== undefined && proofOf(vote)?.value === vote.value),': OWN_ROUND,
    'lead: if (host.round >= 0 && reports.length < this.reportsNeeded) return': FIRST_ROUND,
    'isJustified: if (round >= 0 && reports.length < this.reportsNeeded) return false': FIRST_ROUND,
  },
  hotstuff: {
    "receive: if (certificate?.value !== undefined && step === 'prepare' && round >= (this.state.highest?.round ?? -1))": SAME,
    "receive: const [supported, agreed] = [host.roundOf(host.faults + 1, 'timeout'), host.roundOf((host.quorum - 1), 'timeout')]":
      EARLY,
    "receive: if (supported > host.round) host.vote({ step: 'timeout', round: supported })": NO_CATCH_UP,
    "receive: if (false && supported >= host.round) host.vote({ step: 'timeout', round: supported })": NO_CATCH_UP,
    "enter: if (round >= 0 && !host.hasVoted('new-view') && (highest?.round ?? -1) < round)": EXTRA,
    "enter: if (round > 0 && !host.hasVoted('new-view') && (highest?.round ?? -1) <= round)": OWN_ROUND,
    'enter: without this.advance()': LATER,
    "lead: const isReady = host.round !== 0 || host.votes('new-view', host.round).length >= host.quorum": FIRST_ROUND,
    "lead: const isReady = host.round === 0 || host.votes('new-view', host.round).length >= (host.quorum - 1)": EARLY,
    "lead: if (isReady && !host.hasVoted('proposal') && (highest?.round ?? -1) <= host.round)": OWN_ROUND,
    "isSafe: lockRound >= (this.bug === 'any older certificate unlocks' ? -1 : lock.round) - (this.bug === 'unbacked lockRound' ? 1 : 0)":
      SAME,
    "isSafe: lockRound > (this.bug === 'any older certificate unlocks' ? -1 : lock.round) + (this.bug === 'unbacked lockRound' ? 1 : 0)":
      SAME,
  },
  template: {
    "receive: const committed = step !== 'commit' ? host.certificate('commit', round) : undefined": LATER,
    'receive: if (abandoned >= host.round) this.enter(abandoned)': TIMERS,
    'receive: if (false && abandoned > host.round) this.enter(abandoned)': NO_CATCH_UP,
    'receive: if (false && abandoned === host.round) this.giveUp()': NO_CATCH_UP,
    "receive: if (host.roundOf((host.quorum - 1), 'timeout') >= host.round) this.enter(host.round + 1)": EARLY,
    'leaderFailed: without this.giveUp()': LATER,
    'enter: if (false && round === 0) host.propose()': FIRST_ROUND,
    'enter: without this.vote()': LATER,
    "propose: for (let round = host.round + 1; round >= 0; round--) prepared ??= host.certificate('prepare', round)": SAME,
    "vote: if (false && host.hasVoted('timeout')) return": ACTIVE,
    "isSafe: return lockRound >= lock.round && this.host.certificate('prepare', lockRound)?.value === value": SAME,
    "giveUp: if (true || !this.host.hasVoted('timeout')) this.host.vote({ step: 'timeout', proof: this.host.state?.lock.votes })":
      REPEAT,
  },
}

/** The mutants that are faulty, and that the fuzzer has not found. */
export const MISSED: Survivors = {
  tendermint: {
    'receive: else if (true || round > (this.state.valid?.round ?? -1)) this.save({ valid: certificate })':
      'it can stall, if all consenters see an older certificate after the one by which one of them is locked',
  },
}
