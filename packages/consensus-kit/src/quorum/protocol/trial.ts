import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { violation } from '../../violation.ts'
import { OpenHeights } from '../agreement/open-heights.ts'
import { ProtocolAgreement, type ProtocolAgreementDeps } from './protocol-agreement.ts'
import type { VotingMessage, VotingRecord } from './vote-format.ts'

/** The work of a trial grows with the cube of its consenters. */
const MAX_TRIAL_CONSENTERS = 16
/** Without faults, a protocol needs no timeout at all. The trial allows for twenty. */
const [TIMEOUT_TICKS, TICK_MS, TRIAL_TICKS] = [20, 100, 400]
/** The message delays that fit in a tick. It keeps a protocol that votes without end from blocking the orderer. */
const HOPS_PER_TICK = 4

type Consenter = OpenHeights<VotingMessage, VotingRecord>

/**
 * Lets a protocol decide one invented block in memory, as all consenters at once and without faults. A channel cannot leave a plugin that
 * does not order, so a migration must find out before the handover.
 *
 * @throws OrderError ORDER_PROTOCOL_VIOLATION, or the protocol's own error
 */
export function tryProtocol({ steps, join }: Pick<ProtocolAgreementDeps, 'steps' | 'join'>, ids: readonly number[]): void {
  const consenters = ids.slice(0, MAX_TRIAL_CONSENTERS)
  const deps = { steps, join, environment: { logger: silentLogger, random: seededRandom('trial') }, halt() {} }
  const open = (host: ConstructorParameters<typeof ProtocolAgreement>[0]): ProtocolAgreement => {
    const agreement = new ProtocolAgreement(host, deps)
    for (const round of consenters.keys()) agreement.leaderOf(round)
    return agreement
  }
  const options = {
    consenters,
    timeoutTicks: TIMEOUT_TICKS,
    tickMs: TICK_MS,
    tip: { number: 0, proposer: undefined },
    records: [],
    open,
  }
  const nodes = new Map<number, Consenter>(consenters.map((self) => [self, new OpenHeights({ ...options, self })]))
  for (let hop = 1; hop <= TRIAL_TICKS * HOPS_PER_TICK; hop++) {
    if (nodes.values().every(({ sealed }) => sealed !== undefined)) return
    for (const [id, node] of nodes) {
      for (const other of consenters) node.heard(other)
      if (hop % HOPS_PER_TICK === 0) node.tick(true)
      if (node.height === 1) node.propose('0'.repeat(64), false, [new Uint8Array(1)])
      deliver(id, nodes)
    }
  }
  throw violation('decides', `${consenters.length} consenters have not decided a block in a trial without faults`)
}

function deliver(from: number, nodes: ReadonlyMap<number, Consenter>): void {
  const sender = nodes.get(from)!
  const { votes, messages, validations } = sender.takeOutput()
  for (const { message } of votes) sender.step(from, message)
  for (const { message, to } of [...votes, ...messages])
    for (const [id, node] of nodes) if (id !== from && (to ?? id) === id) node.step(from, message)
  for (const candidate of validations) sender.validated(candidate, true)
}
