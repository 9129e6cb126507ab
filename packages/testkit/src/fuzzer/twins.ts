import type { DetachedConsenter } from '@heddle/consensus-kit/quorum'
import { type DetachedCluster, messageOf, timeOut } from './cluster.ts'
import type { Forger } from './forger.ts'
import { type Ballot, statementOf } from './schedule.ts'

/**
 * Faulty consenters that run the protocol (Bano et al., "Twins: BFT systems made robust", 2021). Their votes go only to the forger, which
 * learns from them what a convincing proposal or announcement looks like. A schedule has the forgeries, so a replay needs no twins.
 */
export class Twins {
  private readonly cluster: DetachedCluster
  private readonly forger: Forger
  private readonly running = new Map<number, DetachedConsenter>()

  constructor(cluster: DetachedCluster, forger: Forger, ids: readonly number[]) {
    this.cluster = cluster
    this.forger = forger
    for (const signer of ids) {
      const twin = cluster.detach(signer, (message) => {
        if (message.type !== 'vote') return
        const link = message.links?.[0]
        forger.learn({ ...statementOf({ ...message, signer }), proof: message.proof, ...(link && { link }) })
      })
      this.running.set(signer, twin)
    }
    this.each((twin) => twin.start())
  }

  get exist(): boolean {
    return this.running.size > 0
  }

  /** A twin is told that the faulty consenters have cast each vote too, so that it goes along with their forgeries. */
  hear(votes: readonly Ballot[]): void {
    const { cluster, forger } = this
    this.each((twin, id) => {
      for (const vote of votes.filter((each) => each.signer !== id && each.step !== 'decision' && cluster.canQuote(each))) {
        const proof = forger.quotable([...vote.proof, ...forger.withFaulty([vote])], vote.round)
        twin.receive(vote.signer, messageOf({ ...vote, proof }, cluster.setup.height))
      }
      if (cluster.isChained) cluster.proposals.supply(twin, cluster.correct.keys().next().value!, cluster.setup.height)
    })
  }

  /** Fires the next timer of each twin that has not left a round. */
  timeOut(round: number): void {
    this.each((twin) => twin.round <= round && timeOut(twin))
  }

  private each(call: (twin: DetachedConsenter, id: number) => unknown): void {
    for (const [id, twin] of this.running)
      try {
        call(twin, id)
      } catch {
        // A twin is no correct consenter, so its failure is no violation.
        this.running.delete(id)
      }
  }
}
