import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Project } from './project.ts'

it.each([
  ['without node addresses', false],
  ['with node addresses', true],
])('`channel migrate` adds orderers to a running `heddle up` %s', async (_, hasNodes) => {
  await using project = await Project.create()
  await project.configure('solo', 1, { hasNodes })
  const first = await project.up()
  await project.run('submit', 'store', 'put', 'before')

  await project.configure('raft', 3, { hasNodes })
  expect(await project.run('channel', 'migrate', '--dry-run')).toMatch(/to {4}@heddle\/consensus-raft.*orderer2\.orderer/)
  expect(await project.json('channel', 'migrate', '--yes')).toMatchObject({ event: 'migrated', plugin: '@heddle/consensus-raft' })
  expect(await project.run('channel', 'migrate', '--yes')).toMatch(/nothing to do/)
  await project.run('submit', 'store', 'put', 'after')
  expect(await project.run('channel', 'inspect', '--orderer', 'orderer2.orderer')).toMatch(/type: etcdraft/)

  // The errors of the other process keep their codes.
  await project.configure('solo', 1, { hasNodes })
  await expect(project.run('channel', 'migrate', '--yes')).rejects.toThrow(/NETWORK_MIGRATION_NOT_CONFIRMED/)

  // An orderer that retires and returns serves clients again.
  await project.run('channel', 'migrate', '--yes', '--allow-weaker')
  await project.configure('raft', 3, { hasNodes })
  await project.run('channel', 'migrate', '--yes')
  expect(await project.run('channel', 'inspect', '--orderer', 'orderer2.orderer')).toMatch(/type: etcdraft/)

  await first.kill()
  const second = await project.up()
  for (const key of ['before', 'after']) expect(await project.run('query', 'store', 'get', key)).toBe(key)
  await second.stop()
  expect(existsSync(join(project.folder, 'data', 'control'))).toBe(false)
})
