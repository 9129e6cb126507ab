// Correct and faulty protocols, as plugins of which the simulator has no special knowledge.
import { definePlugin } from '@heddle/consensus-kit'
import { orderingFromQuorum, type QuorumHost, type QuorumProtocol } from '@heddle/consensus-kit/quorum'
import { STEPS, type State, type Step, Tendermint } from '../src/tendermint.ts'
import { HOTSTUFF_STEPS, HotStuff, type HotStuffBug } from './hotstuff.fixture.ts'
import { IBFT_STEPS, Ibft, type IbftBug, type IbftHost } from './ibft.fixture.ts'
import { JOLTEON_STEPS, type JolteonBug, type JolteonHost, jolteon } from './jolteon.fixture.ts'

type Host = QuorumHost<Step, State>

export function pluginOf<S extends string, T>(
  name: string,
  steps: readonly S[],
  join: (host: QuorumHost<S, T>) => QuorumProtocol<S>,
) {
  return definePlugin<'ordering'>({
    name,
    provides: 'ordering',
    capabilities: { faultModel: 'byzantine', simulable: true, nodes: { min: 4 } },
    create: () => orderingFromQuorum({ steps, join }),
  })
}

/** Returns a host on which some members are replaced. */
export function overlay<T extends object>(host: T, members: Partial<T>): T {
  return new Proxy(host, {
    get(target, key) {
      const member: unknown = key in members ? Reflect.get(members, key) : Reflect.get(target, key)
      return typeof member === 'function' ? member.bind(target) : member
    },
  })
}

const tendermint = (name: string, tamper: (host: Host) => Partial<Host>) =>
  pluginOf(name, STEPS, (host: Host) => new Tendermint(overlay(host, tamper(host))))

const hotStuff = (bug?: HotStuffBug) =>
  pluginOf(
    `hotstuff ${bug ?? ''}`.trim().replaceAll(' ', '-'),
    HOTSTUFF_STEPS,
    (host: ConstructorParameters<typeof HotStuff>[0]) => new HotStuff(host, bug),
  )

const ibft = (bug?: IbftBug) => pluginOf('ibft', IBFT_STEPS, (host: IbftHost) => new Ibft(host, bug))

const twoChain = (bug?: JolteonBug) => pluginOf('jolteon', JOLTEON_STEPS, (host: JolteonHost) => jolteon(host, bug))

const lockedBy = (name: string, accepts: (state: State, value: string, backedIn: number) => boolean) =>
  pluginOf(
    name,
    STEPS,
    (host: Host) =>
      new (class extends Tendermint {
        protected override accepts(value: string, backedIn: number): boolean {
          return accepts(this.state, value, backedIn)
        }
      })(host),
  )

export const correctHotStuff = hotStuff()
export const correctIbft = ibft()
export const correctJolteon = twoChain()

export const plantedBugs = {
  'Tendermint ignores its lock': lockedBy('no-lock', () => true),
  'Tendermint does not save its lock': tendermint('unsaved-lock', () => ({ save() {} })),
  'Tendermint unlocks for an older certificate': lockedBy(
    'older-certificate',
    ({ lock }, value, backedIn) => lock === undefined || lock.value === value || backedIn >= 0,
  ),
  'Tendermint counts one prevote too few': tendermint('small-quorum', (host) => ({
    certificate(step, round) {
      if (step !== 'prevote') return host.certificate(step, round)
      const [value, votes] =
        [...Map.groupBy(host.votes(step, round), (vote) => vote.value)].find(([, { length }]) => length >= host.quorum - 1) ?? []
      return host.certificate(step, round) ?? (value === undefined ? undefined : { step, round, value, votes: votes! })
    },
  })),
  'Tendermint counts prevotes without comparing their values': tendermint('any-values', (host) => ({
    certificate(step, round) {
      const votes = host.votes(step, round)
      if (step !== 'prevote' || votes.length < host.quorum) return host.certificate(step, round)
      return { step, round, value: votes.at(-1)!.value, votes }
    },
  })),
  'IBFT does not check the value of a justified proposal': ibft('value not checked'),
  'IBFT counts one round change too few': ibft('small round change quorum'),
  'HotStuff ignores its lock': hotStuff('no lock'),
  'HotStuff unlocks for an older certificate': hotStuff('any older certificate unlocks'),
  'HotStuff believes an unbacked lockRound': hotStuff('unbacked lockRound'),
  'Jolteon decides by one certificate': twoChain('one chain'),
  'Jolteon votes after its timeout': twoChain('vote after timeout'),
  'Jolteon ignores the certificates that timeouts report': twoChain('reports ignored'),
}
