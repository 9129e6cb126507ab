// What the simulator and the host catch in protocols of which they know nothing.
// @module-tag extended

import process from 'node:process'
import { type QuorumHost, quorumWire } from '@heddle/consensus-kit/quorum'
import { type OrderingSubject, planOf, simulate, type Violation } from '@heddle/testkit/simulator'
import { describe, expect, it } from 'vitest'
import tendermint from '../src/index.ts'
import jolteon from '../src/jolteon.ts'
import simplex from '../src/simplex.ts'
import { STEPS, type State, type Step, Tendermint } from '../src/tendermint.ts'
import { correctHotStuff, correctIbft, correctJolteon, overlay, pluginOf } from './planted-bugs.fixture.ts'

const isFull = process.env.HEDDLE_TEST_FULL === '1'
const TIMEOUT_MS = 1_800_000

/** Returns the first violation in a range of seeds. Every seed has four nodes, and one of them plays the attack or the role. */
async function firstViolation(subject: OrderingSubject, seeds: number, attack: string): Promise<Violation | undefined> {
  for (let seed = 0; seed < seeds; seed++) {
    const focus = { nodes: 4, faults: ['twin', 'forgetful'].includes(attack) ? [attack] : ['faulty', attack] }
    const [violation] = (await simulate(subject, planOf(subject, seed, focus))).violations
    if (violation !== undefined) return violation
  }
  return undefined
}

describe.each(Object.entries({ Tendermint: tendermint, HotStuff: correctHotStuff, IBFT: correctIbft, Jolteon: correctJolteon }))(
  'the correct %s',
  (_, plugin) => {
    it.each(['two proposals in a round', 'invented votes'])('withstands "%s"', { timeout: TIMEOUT_MS }, async (attack) => {
      expect(await firstViolation({ plugin }, isFull ? 20 : 1, attack)).toBeUndefined()
    })
  },
)

describe.each([simplex, jolteon])('the chained $name', (plugin) => {
  it.each(['two proposals in a round', 'invented votes', 'twin', 'forgetful', 'reconfigure'])(
    'withstands "%s"',
    { timeout: TIMEOUT_MS },
    async (fault) => {
      expect(await firstViolation({ plugin }, isFull ? 20 : 1, fault)).toBeUndefined()
    },
  )
})

type Host = QuorumHost<Step, State>

it.each<[what: string, rule: string, forbidden: string, tamper: (host: Host) => Partial<Host>]>([
  ['proposes twice in a round', 'one-vote', 'proposal', (host) => ({ propose: () => [host.propose(), host.propose()] })],
  [
    'decides on its own precommit',
    'quorum-decides',
    'seal',
    (host) => ({
      vote: (draft) =>
        draft.step === 'precommit' && draft.value
          ? host.decide({ ...draft, value: draft.value, round: host.round, votes: draft.proof! })
          : host.vote(draft),
    }),
  ],
  [
    'passes prevotes off as precommits',
    'genuine',
    'precommit',
    (host) => ({
      vote: (draft) => host.vote({ ...draft, proof: draft.proof?.map((vote) => ({ ...vote, step: 'precommit' })) }),
    }),
  ],
])('a protocol that %s halts with the rule %s, and no %s leaves its node', async (_, rule, forbidden, tamper) => {
  const sent: string[] = []
  const subject: OrderingSubject = {
    plugin: pluginOf('misuse', STEPS, (host: Host) => new Tendermint(overlay(host, tamper(host)))),
    prepare: ({ genesis }) => ({
      sent(_node, bytes) {
        const message = quorumWire.decode(genesis.hash(), bytes)!
        sent.push(message.type === 'vote' ? message.step : message.type)
      },
    }),
  }
  const plan = planOf(subject, 0, { nodes: 4, faults: ['honest'] })
  const { violations } = await simulate(subject, { ...plan, faults: [], network: { ...plan.network, loss: 0 } })
  expect(violations[0]?.message).toMatch(new RegExp(`ORDER_PROTOCOL_VIOLATION.*rule ${rule}`))
  expect(sent).not.toContain(forbidden)
})
