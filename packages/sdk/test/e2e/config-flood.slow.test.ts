import { EnvelopeView } from '@heddle/api/ledger'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { expect, it } from 'vitest'
import { updateTo } from '../../../core/test/support/channel/plain-channel.fixture.ts'
import { componentsOf } from '../support/network-components.ts'

it.each([
  ['raft', 3],
  ['bft', 4],
])('commits updates and transactions under %s while a member sends updates to every orderer', async (ordering, orderers) => {
  await using network = await createNetwork({
    organizations: ['Victim', 'Mallory'],
    ordering,
    orderers,
    chaincodes: { notes: { chaincode: defineChaincode({ put: (stub) => stub.putState('k', Buffer.from('v')) }) } },
    base: import.meta.url,
    log: { level: 'silent' },
  })
  const channel = network.channel('main')
  const { gateways, nodes, organizations } = componentsOf(network)
  const mallory = organizations.signer(organizations.get('Mallory').member('admin', { role: 'admin' }))
  const done = new AbortController()
  let sent = 0
  const floods = gateways.orderers('main').map(async (orderer, index) => {
    const path = `/Channel/Application/Mallory/${['Readers', 'Writers', 'Endorsement', 'Admins'][index]}`
    while (!done.signal.aborted) {
      const current = nodes.latestConfig('main')!
      const edited = configEdits.setPolicy(current.config, path, `OR('MalloryMSP.member', 'Other${sent++}.member')`)
      await orderer.broadcast(new EnvelopeView(await updateTo(current, edited, mallory)), done.signal).catch(() => {})
    }
  })
  try {
    await expect.poll(() => channel.config.sequence, { timeout: 30_000 }).toBeGreaterThan(5)
    for (const name of ['ann', 'bob', 'eve']) {
      const { identity } = await network.organization('Victim').enroll(name)
      await channel.revoke('Victim', name, { signedBy: ['Victim'] })
      expect(() => channel.config.membership.identity(identity)).toThrow('revoked')
      await network.gateway('Victim').contract('notes').submit('put')
    }
  } finally {
    done.abort()
    await Promise.all(floods)
  }
})
