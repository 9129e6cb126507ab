// Upgrades a consortium from the last release as docs/guides/change-a-network.md#upgrade-heddle says, while clients submit transactions and
// nodes are killed. From an earlier release, all nodes are upgraded at once.
// @module-tag extended

import { TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import type { VerifyReport } from '@heddle/sdk/admin'
import { beforeAll, describe, expect } from 'vitest'
import { connectTo } from '../../../packages/cli/dist/network/client.js'
import { CommandLoad } from '../consortium/command-load.ts'
import { eventually } from '../support/eventually.ts'
import { builtRelease, EARLIER_RELEASES, LAST_RELEASE } from '../support/last-release.ts'
import { sequence } from '../support/sequence.ts'
import { keepsFolders } from '../support/settings.ts'
import { COLLECTIONS, MEMBERS, peerOf, UpgradingConsortium } from './consortium.ts'

const LOOPS_PER_CLIENT = 4

const collectionOf = (key: string): string => (key.startsWith('BuyerMSP') ? 'traders' : 'everyone')
const secretOf = (key: string): string => `the secret of ${key}`

const UPGRADES = [LAST_RELEASE, ...EARLIER_RELEASES].flatMap((release) =>
  (['raft', 'bft'] as const).map((ordering) => [ordering, release.version, release] as const),
)

describe.each(UPGRADES)('a consortium on %s is upgraded from %s under load', (ordering, _, release) => {
  let consortium: UpgradingConsortium
  const load = new CommandLoad((channel, key, signal) => {
    const options = { arguments: [collectionOf(key), key], transient: { secret: secretOf(key) }, signal }
    return channel.contract('vault').newProposal('put', options)
  }, LOOPS_PER_CLIENT)
  const step = sequence()
  const upgraded: string[] = []
  const nextOrderer = (): string => consortium.orderers.find((name) => !upgraded.includes(name))!

  beforeAll(async () => {
    // A hook has more time than a step, and the first build installs packages.
    builtRelease(release)
    consortium = await UpgradingConsortium.create(ordering)
    return async () => {
      await consortium.close(keepsFolders)
      await load.stop()
      if (keepsFolders) process.stdout.write(`the folders and logs are in ${consortium.folder}\n`)
    }
  })

  async function upgradeOrderer(name: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await consortium.upgrade(name, signal)
    upgraded.push(name)
  }

  async function killAndRestart(name: string): Promise<void> {
    await consortium.kill(name)
    await consortium.start(name)
  }

  /** Waits as an operator does before the next node, and then until every client has committed again. */
  async function recovered(...nodes: readonly string[]): Promise<void> {
    await consortium.ready(...nodes)
    await load.progress()
  }

  step('that release founds the channel and commits', async () => {
    await consortium.found(release)
    // The changelog asks for clients to be upgraded first, so these are of this checkout.
    for (const peer of consortium.peers) await load.start(consortium.configOf(peer))
    await load.progress()
  })

  if (release === LAST_RELEASE) rollingUpgrade()
  else
    step('all nodes stop, and start with this checkout', async () => {
      await consortium.upgradeAll()
      await recovered(...consortium.orderers, ...consortium.peers)
    })

  step('every peer has every acknowledged transaction once, with its state and its private data', async () => {
    // The last release has committed this one, so the nodes must recognize its ID from what that release has stored.
    const repeated = load.acknowledged.keys().find((key) => key.startsWith('BuyerMSP'))!
    using buyer = await connectTo({ config: consortium.configOf(peerOf('Buyer')) })
    const commit = await buyer.gateway.newTransaction(load.submitted.get(repeated)!.getBytes()).submit()
    expect(await commit.getStatus()).toMatchObject({ successful: true })
    await load.progress()
    await load.stop()
    const height = await consortium.settled()
    for (const member of MEMBERS) await checkPeer(member, height)
    return `${load}, in ${height} blocks`
  })

  step('status finds no problem, and the ledgers of the stopped peers verify and are equal', async () => {
    const { peers, orderers } = consortium
    for (const peer of peers) await eventually(`status succeeds at ${peer}`, () => consortium.runFor(peer, 'status'))
    for (const node of [...peers, ...orderers]) await consortium.stop(node)
    const reports: VerifyReport[] = []
    for (const peer of peers) reports.push(JSON.parse(await consortium.runFor(peer, `verify data/nodes/${peer} --json`)))
    expect(reports[0]).toMatchObject({ verified: true, firstBlock: 0, commitHashEqual: true, stateEqual: true })
    for (const report of reports) expect(report).toEqual(reports[0])
  })

  function rollingUpgrade(): void {
    step('a peer is upgraded, and killed right after its first start', async () => {
      await consortium.upgrade(peerOf('Buyer'), 'SIGTERM')
      await killAndRestart(peerOf('Buyer'))
      await recovered(peerOf('Buyer'))
    })

    step('a peer of the last release is killed, and catches up beside the upgraded one', async () => {
      await killAndRestart(peerOf('Seller'))
      await recovered(peerOf('Seller'))
    })

    step('the leader is killed, upgraded, and killed again right after its first start', async () => {
      const leader = await consortium.leader(ordering)
      await upgradeOrderer(leader, 'SIGKILL')
      await killAndRestart(leader)
      await recovered(leader)
    })

    step('two more orderers are upgraded, the second after a kill', async () => {
      await upgradeOrderer(nextOrderer(), 'SIGTERM')
      await recovered(...upgraded)
      await upgradeOrderer(nextOrderer(), 'SIGKILL')
      await recovered(...upgraded)
    })

    step('the leader is killed while one orderer still runs the last release', async () => {
      const leader = await consortium.leader(ordering)
      await killAndRestart(leader)
      await recovered(leader)
    })

    step('the last orderer is upgraded, and the quorum needs it while the leader is down', async () => {
      const last = nextOrderer()
      await upgradeOrderer(last, 'SIGTERM')
      await recovered(last)
      const leader = await consortium.leader(ordering)
      await consortium.kill(leader)
      await load.progress()
      await consortium.start(leader)
      await recovered(leader)
    })

    step('the other peers are upgraded, the first after a kill', async () => {
      await consortium.upgrade(peerOf('Seller'), 'SIGKILL')
      await recovered(peerOf('Seller'))
      await consortium.upgrade(peerOf('Bank'), 'SIGTERM')
      await recovered(peerOf('Bank'))
    })
  }

  async function checkPeer(member: string, height: number): Promise<void> {
    const peer = peerOf(member)
    using client = await connectTo({ config: consortium.configOf(peer), peer })
    const channel = client.gateway.channel(client.channel)
    const idOf = (key: string): string => load.submitted.get(key)!.getTransactionId()
    const keyOf = new Map([...load.submitted.keys()].map((key) => [idOf(key), key]))
    const valid: string[] = []
    const held = new Set<string>()
    for await (const { block, privateData } of channel.blockAndPrivateDataEvents({ startBlock: 0 })) {
      for (const [i, code] of block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER).entries()) {
        const key = keyOf.get(block.envelope(i).txId)
        if (key !== undefined && code === TxValidationCode.VALID) valid.push(key)
      }
      for (const { collection } of privateData) if (collection in COLLECTIONS) held.add(collection)
      if (block.number === height - 1) break
    }
    // A transaction whose client got no answer may be valid too.
    const expected = new Set([...load.ordered, ...valid])
    expect(valid.toSorted(), `the valid transactions of ${peer}`).toEqual([...expected].sort())

    const list = async (...args: string[]): Promise<unknown> => {
      const proposal = channel.contract('vault').newProposal('list', { arguments: args })
      return JSON.parse(Buffer.from(await client.evaluate(proposal)).toString())
    }
    expect(await list(), `the state of ${peer}`).toEqual(Object.fromEntries(valid.map((key) => [key, idOf(key)])))
    const own = Object.keys(COLLECTIONS).filter((name) => COLLECTIONS[name]!.includes(member))
    expect([...held].sort(), `the collections of ${peer}`).toEqual(own.sort())
    for (const name of own) {
      const secrets = Object.fromEntries(valid.filter((key) => collectionOf(key) === name).map((key) => [key, secretOf(key)]))
      // Reconciliation may still be fetching what the peer missed while it was down.
      await eventually(`${peer} has all of ${name}`, async () => expect(await list(name)).toEqual(secrets))
    }
  }
})
