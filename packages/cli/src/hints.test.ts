import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork } from '@heddle/sdk'
import { verifyFolder } from '@heddle/sdk/admin'
import { expect, it, onTestFinished } from 'vitest'
import { CommandError, VerificationFailed } from './errors.ts'
import { hintOf } from './hints.ts'

it("does not advise restoring a healthy orderer whose folder was verified as a peer's", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-hints-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await (await createNetwork({ organizations: ['Org1'], storage: { folder } })).stop()
  const { firstDifference } = await verifyFolder(join(folder, 'nodes/orderer0.orderer'))
  const hint = (difference: unknown) => hintOf(new VerificationFailed('LEDGER_DIFFERS', '', { firstDifference: difference }))
  expect(hint(firstDifference)).toContain('change nothing')
  expect(hint({ ...firstDifference, block: 3 })).toContain('`heddle restore`')
})

it('names Fabric when a peer does not know the status function', () => {
  const error = new CommandError('COMMAND_REFUSED', 'peer0.a: Requested function GetChannelStatus not found.')
  expect(hintOf(error)).toContain("Fabric's")
})

it.each([
  ['defined on channel main and try again: chaincode asets not found', 'check the name'],
  ['chaincode response 500, [UnknownFunction] {"functions":["list"]}', 'no function of that name'],
  ['chaincode response 500, [InvalidArguments] {"issues":[]}', 'as JSON'],
  ['chaincode response 500, [InvalidTransient] {"issues":[]}', '--transient'],
  ['chaincode response 500, [InvalidRecord] {"issues":[]}', 'add an upgrade'],
  ['tx creator does not have read access permission on privatedata in chaincodeName:a', 'not a member'],
])('says what to do about the refusal: %s', (message, advice) => {
  expect(hintOf(new CommandError('COMMAND_REFUSED', message))).toContain(advice)
})
