import assert from 'node:assert/strict'
import { duringOutage } from '../backend.ts'
import { graceOf } from '../faults/grace.ts'
import { needs, type Rules } from '../test-api.ts'
import { CHANNEL, type TestNetwork } from './test-network.ts'

async function assertRevoked(test: TestNetwork): Promise<void> {
  await assert.rejects(
    test.contract('eve').submit('record', 'eve', 'revoked'),
    /revoked/i,
    'a revoked client committed a transaction',
  )
}

/** Revokes a client that every node has already seen, and so may have cached. */
async function revokeEve(test: TestNetwork): Promise<void> {
  await test.contract('eve').submit('record', 'eve', '')
  await test.network.channel(CHANNEL).revoke('Org1', 'eve')
  await test.verify()
  await assertRevoked(test)
}

/** The rules that every kind of plugin must satisfy in a running network. */
export const networkRules: Rules<TestNetwork> = {
  'all nodes agree through transactions, a conflict, a config update and a revocation': async (test) => {
    await test.write(12)
    assert.match(String(await test.contract().evaluate('peer')), /^Org\dMSP$/, "getMspID() did not return the peer's MSP ID")
    await test.put('k\uFFFD', 'before U+10000 in UTF-8')
    await test.put('k\u{10000}', 'before U+FFFD in UTF-16')
    await test.verify()
    await test.conflict()
    const channel = test.network.channel(CHANNEL)
    const { blockNumber } = await channel.setBatchSize({ maxMessageCount: 2 })
    await test.write()
    for await (const block of channel.blocks(blockNumber)) assert.ok(block.data.length <= 2, 'the config update had no effect')
    await revokeEve(test)
    await test.write()
    await test.verify()
  },

  'the ledger and a revocation survive a restart of all nodes': needs('restart', async (test) => {
    await test.write()
    await revokeEve(test)
    await test.restartNodes()
    await test.write()
    await assertRevoked(test)
    await test.verify()
  }),

  'a new network continues from the data folder': needs(['restart', 'durable'], async (test) => {
    await test.write()
    await test.verify()
    await test.open()
    await test.write()
    await test.verify()
  }),

  'the network resumes by itself after an outage of the backend': needs('disconnect', async (test) => {
    const { hooks } = test.fixture
    const write = () => test.write()
    // The host is expected to wait for the end of the outage.
    await duringOutage(hooks, await graceOf(hooks.proxy, write, () => {}), write)
    await test.write()
    await test.verify()
  }),

  'no committed transaction is lost when the backend crashes and the nodes restart': needs(['restart', 'crash'], async (test) => {
    await test.write()
    await test.fixture.hooks.crash!()
    await test.restartNodes()
    await test.write()
    await test.verify()
  }),
}
