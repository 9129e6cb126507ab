import { expect, it } from 'vitest'
import type { QuorumHost, QuorumProtocol } from './ports.ts'
import { tryProtocol } from './trial.ts'

/** A protocol of one round, which votes in `step` and decides once it has this many votes. */
const joinWith =
  (step: string, needed: number) =>
  (host: QuorumHost): QuorumProtocol => ({
    leaderOf: () => 7,
    start() {
      if (host.self === 7) host.propose()
    },
    receive() {
      if (host.proposal(0) !== undefined) host.vote({ step, value: host.proposal(0)!.value })
      if (host.votes('yes', 0).length >= needed) host.decide(host.certificate('yes', 0)!)
    },
  })
const attempt = (step: string, needed: number) => () =>
  tryProtocol({ steps: ['yes'], join: joinWith(step, needed) }, [7, 0, 3, 9])

it('accepts a protocol that decides', () => expect(attempt('yes', 3)).not.toThrow())

it.each([
  ['votes in an undeclared step', 'yse', 3, /rule well-formed/],
  ['decides without a quorum', 'yes', 2, /rule quorum-decides/],
  ['never decides', 'yes', 5, /rule decides/],
])('refuses a protocol that %s', (_, step, needed, rule) => expect(attempt(step, needed)).toThrow(rule))
