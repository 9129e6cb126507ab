// Two organizations commit transactions on an ordinary host: 1,024 open files, a client that leaks connections, and logs that nothing reads.
// @module-tag extended

import assert from 'node:assert/strict'
import { closeSync, constants, openSync, readSync } from 'node:fs'
import { appendFile, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { SignedProposal } from '@heddle/api/model'
import { GrpcChannel } from '@heddle/client/host'
import { peerOf } from '@heddle/sdk/host'
import { beforeAll } from 'vitest'
import { connectTo } from '../../../packages/cli/dist/network/client.js'
import { eventually } from '../support/eventually.ts'
import { freePortRange } from '../support/ports.ts'
import { sequence } from '../support/sequence.ts'
import { keepsFolders } from '../support/settings.ts'
import { CommandLoad } from './command-load.ts'
import { Consortium } from './consortium.ts'

const OPEN_FILES = 1_024
const CALL_TIMEOUT_MS = 60_000
const MEGABYTE = 1_000_000
const MEMBERS = ['buyer', 'seller'] as const
type Member = (typeof MEMBERS)[number]

/** It logs each value that it writes. */
const CHAINCODE = `export default {
  Init: async () => ({ status: 200 }),
  async Invoke(stub) {
    const [key, value] = stub.getFunctionAndParameters().params
    for (let at = 0; at < value.length; at += 1000) console.log(value.slice(at, at + 1000))
    await stub.putState(key, Buffer.from(value))
    return { status: 200 }
  },
}
`

let consortium: Consortium
/** The reading ends of the pipes that are the nodes' standard error. */
const logs = new Map<Member, number>()
const load = new CommandLoad(
  (channel, key, signal) => channel.contract('notes').newProposal('put', { arguments: [key, key], signal }),
  4,
)
const configOf = (member: Member): string => consortium.path(member, 'network.yaml')

beforeAll(async () => {
  consortium = await Consortium.create()
  return async () => {
    await consortium.close(keepsFolders)
    await load.stop()
    for (const fd of logs.values()) closeSync(fd)
  }
})

async function start(member: Member): Promise<void> {
  await consortium.shell(member, 'heddle channel join ../exchange/main.block')
  await writeFile(consortium.path(member, 'notes.mjs'), CHAINCODE)
  await appendFile(configOf(member), 'chaincodes: { notes: { module: ./notes.mjs } }\n')
  await appendFile(configOf(member), `stateDb: { use: level, options: { writeBufferBytes: ${2 ** 20} } }\n`)
  await consortium.shell(member, 'mkfifo log')
  logs.set(member, openSync(consortium.path(member, 'log'), constants.O_RDONLY | constants.O_NONBLOCK))
  await consortium.serve(member, 'heddle node start 2>log', `ulimit -n ${OPEN_FILES}`)
}

/** Opens more connections to Buyer than it has descriptors: silent ones to all its listeners, and as many of a member to its peer. */
async function leakConnections(): Promise<Disposable> {
  const leaked = new DisposableStack()
  using client = await connectTo({ config: configOf('buyer') })
  const { network } = client
  const listeners = [...network.services, ...network.nodes]
  for (let i = 0; i < OPEN_FILES; i++) {
    const socket = connect(listeners[i % listeners.length]!.address).on('error', () => {})
    leaked.defer(() => socket.destroy())
  }
  const { endpoint } = await peerOf(network, network.organizations[0]!, {})
  const proposalBytes = client.gateway
    .channel(client.channel)
    .contract('qscc')
    .newProposal('GetChainInfo', { arguments: [client.channel] })
    .getMessage()
  const request = SignedProposal.encode({ proposalBytes, signature: await client.sign(proposalBytes) })
  const open = async (): Promise<void> => {
    const channel = leaked.adopt(new GrpcChannel(endpoint, MEGABYTE), (each) => each.close())
    await channel.unary('/protos.Endorser/ProcessProposal', request, CALL_TIMEOUT_MS)
  }
  // Each new connection is served, although the node has to close an older one for it.
  for (let opened = 0; opened < OPEN_FILES; opened += 16) await Promise.all(Array.from({ length: 16 }, open))
  return leaked
}

/** The chaincode logs these values too. */
async function writeMegabytes(count: number): Promise<void> {
  using client = await connectTo({ config: configOf('buyer') })
  const notes = client.gateway.channel(client.channel).contract('notes')
  for (let i = 0; i < count; i++) await notes.submit('put', `large${i}`, 'x'.repeat(MEGABYTE))
}

const step = sequence()

step('two organizations with few file descriptors found a channel, whose Raft needs both', async () => {
  const port = await freePortRange(20)
  await Promise.all(
    MEMBERS.map(async (member, i) => {
      await consortium.shell(member, `heddle org init ${member} --port ${port + 10 * i} --orderers 1`)
      await consortium.shell(member, `heddle org export -o ../exchange/${member}.json`)
    }),
  )
  await consortium.shell('buyer', 'heddle channel found main ../exchange/*.json --ordering raft -o ../exchange/main.block')
  await Promise.all(MEMBERS.map(start))
  for (const member of MEMBERS) await consortium.shell(member, 'heddle chaincode deploy')
  for (const member of MEMBERS) await load.start(configOf(member))
  await load.progress()
})

step("both commit while a client leaks connections, Buyer's log is not read and Seller's is closed", async () => {
  closeSync(logs.get('seller')!)
  logs.delete('seller')
  using _leaked = await leakConnections()
  // This is enough for LevelDB to open new files.
  await writeMegabytes(4)
  await load.progress()
  // Buyer's client has the identity of the one that leaks, so the node closes its connection too.
  assert.deepEqual(load.failures.splice(0), [])

  // Its peer and its orderer must connect to Buyer's again.
  await consortium.processes.stop('seller')
  await consortium.serve('seller', 'heddle node start')
  await load.progress()
  // The chaincode needs Seller's endorsement, so calls fail until Seller is back.
  const figures = `${load}`
  assert.deepEqual(
    load.failures.splice(0).filter(({ error }) => error.duty !== 'retry' && error.duty !== 'ask-status'),
    [],
  )
  return figures
})

step('the log continues when it is read, and says how many lines it has dropped', async () => {
  const buffer = Buffer.alloc(1 << 20)
  let log = ''
  const dropped = await eventually('the log reports its gap', async () => {
    log += buffer.toString('utf8', 0, readSync(logs.get('buyer')!, buffer))
    return /"dropped":(\d+)/.exec(log)?.[1] ?? false
  })
  assert.doesNotMatch(log, /Too many open files|EMFILE|halted/)
  return `${dropped} lines dropped`
})

step('a node whose log is full stops on SIGTERM', async () => {
  await writeMegabytes(1)
  await load.stop()
  assert.deepEqual(load.failures, [])
  await consortium.processes.stop('buyer')
})
