// `npm run fuzz -- flood` runs random floods for any length of time.
// @module-tag extended

import { afterAll, describe, expect, it } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { once } from '../support/once.ts'
import { isFull, keepsFolders } from '../support/settings.ts'
import { CHAINCODE, CHANNEL, keyOf, LISTENERS, type Listener, MIB, POLITE, ROLES, type Shape } from './attack.ts'
import { MUTANTS } from './mutants.ts'
import { FloodNetwork } from './network.ts'
import { ATTACKS, type Plan } from './plan.ts'
import { probe } from './probe.ts'
import { runFlood } from './run-flood.ts'

async function fuzz(...args: string[]): Promise<{ listeners: string[]; peakMiB: number; violations: object[] }> {
  const child = Child.node('the fuzzer', new URL('./main.ts', import.meta.url), [...args, '--first', '--json'])
  const line = await child.waitForLine(() => true, Number.POSITIVE_INFINITY)
  await child.exited
  return JSON.parse(line)
}

function byOutsider(listener: Listener, attack: string, shape: Partial<Shape>): Plan {
  return { seed: 0, role: 'outsider', listener, attack, shape: { ...POLITE, ...shape } }
}

describe('a network with three Raft consenters', { timeout: 0 }, () => {
  let opened: FloodNetwork | undefined
  const open = once(async () => (opened = await FloodNetwork.open(3)))
  afterAll(() => opened?.close(keepsFolders))

  it('is reached by every attack in every role', async () => {
    const network = await open()
    const probes = ROLES.map(async (role) => {
      for (const attack of ATTACKS)
        for (const listener of attack.listeners)
          await probe(attack, { listener, role, port: network.ports[listener], key: keyOf(network.issue(role)) })
    })
    await expect(Promise.all(probes)).resolves.toHaveLength(ROLES.length)
  })

  for (const mutant of MUTANTS)
    it(`withstands the flood that exposes the mutant ${mutant.name}`, async () => {
      expect((await runFlood(await open(), mutant.flood, { minMs: 3000, maxMs: 20_000 })).violation).toBeUndefined()
    })

  it('takes back a restarted consenter and revokes a key while an outsider floods it from the same address', async () => {
    const network = await open()
    const [, restarted = '', stopped = ''] = network.orderers
    await using stolen = await network.connectAs('stolen')
    const read = () => stolen.channel(CHANNEL).contract(CHAINCODE).evaluate('ignore')
    await eventually('the key works', read)
    // These are more than the 1,024 unauthenticated connections that a transport keeps.
    const hellos = byOutsider('orderer-transport', 'client-hellos', { connections: 1500, manner: 'unread' })
    const attackers = await Promise.all([
      network.flood(hellos),
      network.flood(hellos, network.transportPorts.get(restarted)),
      network.flood(byOutsider('peer-transport', 'propose', { connections: 32 })),
      network.flood(
        byOutsider('orderer-grpc', 'broadcast-calls', { connections: 16, bytes: MIB, content: 'replayed', manner: 'pipeline' }),
      ),
    ])

    // With the third consenter stopped, nothing is ordered unless the restarted one takes part.
    await network.kill(restarted, stopped)
    await network.start(restarted)
    await eventually('a transaction commits', () => network.commit())

    await using administrator = await eventually('the administrator has connected', () => network.administer())
    await eventually('the key is revoked', () => administrator.channel(CHANNEL).revoke('Victim', 'stolen'))
    await eventually('the peer refuses the key', () =>
      read().then(
        () => false,
        (error) => /revoked|access denied/.test(`${error}`),
      ),
    )
    expect([...attackers, ...network.processes].filter(({ isRunning }) => !isRunning)).toEqual([])
  })
})

describe('the flood fuzzer', { timeout: 0 }, () => {
  it('finds no violation', async () => {
    const { listeners, peakMiB, violations } = await fuzz(
      ...(isFull ? ['--runs', '66'] : ['--seed', '0', '--seconds', '30', '--duration', '2']),
    )
    expect(violations).toEqual([])
    expect(peakMiB).toBeGreaterThan(0)
    expect(listeners.length).toBeGreaterThanOrEqual(isFull ? Object.keys(LISTENERS).length : 1)
  })

  if (isFull)
    for (const { name, flood } of MUTANTS)
      it(`finds a violation with the mutant ${name}`, async () => {
        const target = ['--listener', flood.listener, '--attack', flood.attack, '--role', flood.role]
        // The other defenses slow the growth, so that a short flood of a random shape rarely reaches the limit.
        const shape = ['--shape', JSON.stringify(flood.shape), '--duration', '150']
        const { violations } = await fuzz('--mutant', name, ...target, ...shape, '--runs', '5')
        expect(violations).toMatchObject([{ checker: 'memory' }])
      })
})
