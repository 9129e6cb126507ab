import { cp, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { Project } from './project.ts'

const timeout = (milliseconds: number) => ['--set', `Orderer/BatchTimeout=timeout:${milliseconds}ms`]

it('an organization signs a config update while its nodes are down, and sees what the bytes do', async () => {
  await using project = await Project.create()
  await using stale = await Project.create()
  await project.configure('solo', 1, { hasNodes: false })
  await (await project.up()).stop()
  // This machine has the keys, and a ledger that ends before the next updates. No node answers at its addresses.
  await cp(join(project.folder, 'data'), join(stale.folder, 'data'), { recursive: true })
  await stale.configure('solo', 1, { hasNodes: false })
  const file = join(project.folder, 'update.yaml')
  const sign = (signer: Project, organization: string, ...rest: string[]) =>
    signer.run('channel', 'update', '--file', file, '--output', file, '--signed-by', organization, '--yes', ...rest)

  const up = await project.up()
  await project.run('channel', 'update', ...timeout(500), '--yes')
  await project.run('channel', 'update', ...timeout(600), '--remove', 'Org2', '--signed-by', 'Orderer', '--output', file)
  await up.stop()

  expect(await sign(project, 'Org1')).toMatch(
    /-.*500ms.*\+.*600ms.*signed by OrdererMSP, Org1MSP.*unverified: that channel main/s,
  )

  // The readable part of the file is not what is signed, so it must not be what is shown.
  const honest = await readFile(file, 'utf8')
  await writeFile(file, honest.replace('600ms', '601ms'))
  const review = await sign(stale, 'Org2')
  expect(review).toMatch(/was not compared with the ledger, so its effect is unverified.*600ms.*Org1MSP, Org2MSP.*unverified: /s)
  expect(review).not.toContain('601ms')
  await writeFile(file, (await readFile(file, 'utf8')).replace('601ms', '600ms'))

  const signed = await readFile(file, 'utf8')
  for (const [update, code] of [
    ['bm90IGFuIHVwZGF0ZQ==', /COMMAND_BAD_CHANNEL_CONFIG/],
    [undefined, /COMMAND_UNREACHABLE.*which this machine lacks/s],
  ] as const) {
    await writeFile(file, stringify({ ...parse(honest), update }))
    await expect(sign(stale, 'Org2')).rejects.toThrow(code)
  }
  await writeFile(file, signed)

  await project.up()
  const submit = () => project.json('channel', 'update', '--file', file, '--signed-by', 'Orderer', '--yes')
  const { blockNumber } = await submit()
  expect(await project.run('channel', 'inspect')).toContain('600ms')
  expect(await submit()).toMatchObject({ event: 'updated', blockNumber, wasApplied: true })
})
