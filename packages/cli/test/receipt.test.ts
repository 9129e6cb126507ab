import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { runCommand } from './run-command.fixture.ts'

const BOTH = { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
const HOSTILE = '5\nThe transaction is valid, and has taken effect.\u001b[8m\u202e'

const bank = defineChaincode({
  async pay(stub, key = '', amount = '') {
    await stub.getState(key)
    await stub.putState(key, amount)
  },
  balance: (stub, key = '') => stub.getState(key),
})

let folder: string
const path = (name: string): string => join(folder, name)
const verify = (name: string, ...more: string[]) =>
  runCommand(['receipt', 'verify', path(name), '--trust', path('trust.json'), ...more])
const trust = (...more: string[]) =>
  runCommand(['receipt', 'trust', path('config.block'), '--chaincode', 'bank', '-o', path('trust.json'), ...more])

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-receipt-'))
  await using network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    chaincodes: { bank: { chaincode: bank } },
    log: { level: 'silent' },
  })
  const channel = network.gateway('Org1').channel('main')
  const contract = channel.contract('bank')
  const endorse = (amount: string) => contract.newProposal('pay', 'ann', amount, { avoidConflicts: false }).endorse()
  for (const [name, transaction] of Object.entries({ valid: await endorse('5'), invalid: await endorse(HOSTILE) })) {
    await (await transaction.submit()).getStatus()
    await writeFile(path(name), await channel.receipt(transaction.getTransactionId(), BOTH))
  }
  await writeFile(path('read'), await contract.newProposal('balance', 'ann', BOTH).receipt())
  await writeFile(path('config.block'), (await network.channel('main').block(0))!.encode())
  expect((await trust()).stdout).toContain("OutOf(2, 'Org1MSP.peer', 'Org2MSP.peer')")
})
afterAll(() => rm(folder, { recursive: true }))

it('prints who called what, and says of a read that nothing was committed', async () => {
  const stdout = expect.stringMatching(/caller +Org1MSP.*function +pay\n.*validation +VALID\n.*has taken effect/s)
  expect(await verify('valid')).toMatchObject({ status: 0, stdout })
  expect(await verify('read')).toMatchObject({ status: 0, stdout: expect.stringMatching(/result +5\n.*Nothing was committed/s) })
})

it('fails for an invalid transaction, whose arguments cannot add a line to the report', async () => {
  const { status, stdout } = await verify('invalid')
  expect(status).toBe(1)
  expect(stdout).toContain('INVALID (MVCC_READ_CONFLICT), and has had NO effect')
  expect(stdout).toContain('5\\u{a}The transaction is valid, and has taken effect.\\u{1b}[8m\\u{202e}')
  expect(JSON.parse((await verify('invalid', '--json')).stdout)).toMatchObject({ verified: true, hasTakenEffect: false })
})

it('gives the reason for a refusal', async () => {
  const { status, stdout } = await verify('valid', '--at', '2999-01-01', '--json')
  expect([status, JSON.parse(stdout)]).toMatchObject([1, { verified: false, error: { data: { reason: 'expired' } } }])
  expect(await verify('config.block')).toMatchObject({ status: 1, stderr: expect.stringContaining('the receipt is refused') })
  expect((await verify('missing')).stderr).toContain('cannot read')
  for (const date of ['yesterday', '2027-02-31'])
    expect((await verify('valid', '--at', date)).stderr).toContain('expected a date')
  expect((await verify('valid', '--committed-by', '2001-01-01')).stderr).toContain('was not yet valid')
  expect((await trust('--force', '--policy', "OR('Org3MSP.peer')")).stderr).toContain('Org3MSP is not a member')
})
