import { definePlugin } from '@heddle/consensus-kit'
import { orderingFromQuorum } from '@heddle/consensus-kit/quorum'
import { STEPS, type State, type Step, Tendermint } from './tendermint.ts'

/** The bug of the tutorial: a consenter takes each round as a fresh start, and prevotes for any valid proposal. */
class FirstAttempt extends Tendermint {
  protected override accepts(): boolean {
    return true
  }
}

export default definePlugin<'ordering'>({
  name: 'first-attempt',
  provides: 'ordering',
  capabilities: { faultModel: 'byzantine', simulable: true, nodes: { min: 4 } },
  create: () => orderingFromQuorum<Step, State>({ steps: STEPS, join: (host) => new FirstAttempt(host) }),
})
