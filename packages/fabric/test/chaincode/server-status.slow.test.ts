import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { prepareNetwork, resolveConfig, startNetwork } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'
import { freeAddresses, startServing } from '../processes.fixture.ts'
import { ChaincodeProcess } from './chaincode-process.ts'

const [ORDERER, A, B] = ['orderer0.orderer', 'peer0.a', 'peer0.b'] as const

it('status follows the chaincode servers of the peers, and agrees with transactions', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-server-status-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const [ofA, ofB] = await Promise.all([ChaincodeProcess.start({ ID: 'specimen' }), ChaincodeProcess.start({ ID: 'specimen' })])
  onTestFinished(async () => void (await Promise.all([ofA.stop(), ofB.stop()])))
  const addresses = await freeAddresses([ORDERER, A, B])
  const configWith = ({ address }: ChaincodeProcess) => {
    const specimen = { server: { address, dialTimeout: 2000 }, endorsement: "OR('AMSP.peer', 'BMSP.peer')", timeout: 20_000 }
    return resolveConfig(
      { organizations: ['A', 'B'], ...addresses, chaincodes: { specimen }, storage: { folder }, log: { level: 'silent' } },
      { from: 'code', base: import.meta.url },
    )
  }
  await prepareNetwork(configWith(ofA))
  await using own = await startServing(configWith(ofA), { only: [ORDERER, A] })
  await using other = await startServing(configWith(ofB), { only: [B] })
  await using client = await startNetwork(configWith(ofA), { only: [] })
  await client.deploy()
  const submit = () => client.gateway('A').contract('specimen').submit('put', 'k', 'v')
  const status = () => own.peer(A).host.status('main')
  await submit()

  await ofA.stop()
  await submit()
  expect(await status()).toMatchObject({ canCommit: true })

  await ofB.stop()
  await expect.poll(status).toMatchObject({
    canCommit: false,
    findings: [{ kind: 'cannot_endorse', nodes: [A], reason: expect.stringContaining(`${ofA.address} cannot be reached`) }],
  })
  await expect(submit()).rejects.toMatchObject({ name: 'EndorseError' })
  expect(JSON.stringify(await other.peer(B).host.status('main'))).not.toContain(ofA.address)

  await ofB.again()
  await expect.poll(status).toMatchObject({ canCommit: true, findings: [] })
  await submit()
})
