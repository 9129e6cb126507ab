import type { MessagePosition, Phase, SubjectHooks, World } from '../../hooks.ts'
import { VoteChecker } from './vote-checker.ts'
import { explain, read, stepsOf } from './wire.ts'

/** Returns the hooks that every Byzantine plugin gets. Most have an effect only if the plugin leaves its messages to the host. */
export function voteHooks(world: World): SubjectHooks {
  const checker = VoteChecker.of(world)
  const phaseOf = (step: string): Phase => {
    if (step === 'proposal') return 'proposal'
    if (step === 'decision') return 'seal'
    if (checker.decidingSteps.has(step)) return 'commit'
    return checker.regularSteps.has(step) ? 'vote' : 'round-change'
  }
  const describe = (bytes: Uint8Array): MessagePosition | undefined => {
    const message = read(world, bytes)
    if (message?.type === 'seal') return { phase: 'seal', height: message.height, round: undefined }
    // A vote for nil is a request to leave the round, which a split must let through.
    if (message?.type !== 'vote' || message.value === undefined) return undefined
    return { phase: phaseOf(message.step), height: message.height, round: message.round }
  }
  return {
    started() {
      // Without this hook, the adversary guesses, which is better than taking every message of another format for a heartbeat.
      if (stepsOf(world) !== undefined) world.hooks.describe ??= describe
    },
    explain(bytes) {
      const message = read(world, bytes)
      return message && explain(world, message)
    },
    sent: (node, bytes) => checker.sent(node, bytes),
    backupRestored: (node) => checker.forget(node),
  }
}
