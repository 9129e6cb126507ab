import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { serveFabric } from '@heddle/fabric'
import { createNetwork } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'
import custody from '../src/contract.ts'
import { openMirror, reached } from '../src/mirror.ts'

const KILLS = 12

it('reads its own write', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [join(import.meta.dirname, '../dist/main.js')])
  expect(stdout).toBe('farm holds 850 kg\nmill holds 900 kg\n')
})

it('applies each change exactly once, although it is killed at random', async ({ signal }) => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-mirror-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  await using network = await createNetwork({ organizations: ['Farm'], chaincodes: { custody: { chaincode: custody } } })
  await using services = await serveFabric(network)
  const client = network.gateway('Farm').contract(custody)
  const { mspId, certificate, privateKey } = network.organization('Farm').identity('admin')
  const target = {
    address: services.address('peer0.farm'),
    identity: { mspId, certificate, privateKey },
    path: join(folder, 'db'),
  }
  using db = openMirror(target.path)
  const start = (statements: number) => {
    const program = join(import.meta.dirname, 'follower.fixture.ts')
    const child = spawn(process.execPath, ['--no-warnings', program, JSON.stringify({ ...target, statements })], {
      stdio: 'inherit',
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    return once(child, 'exit')
  }

  const expected: object[] = []
  const kills = Array.from({ length: KILLS }, () => 2 + Math.floor(Math.random() * 18))
  for (const [round, statements] of kills.entries()) {
    const exited = start(statements)
    const lots = ['a', 'b', 'c'].map((name) => ({ id: `${round}${name}`, kilos: 1 + round, holder: 'farm' }))
    await client.submit.register(lots)
    await client.submit.hand({ id: `${round}b`, to: 'mill' })
    await client.submit.consume(`${round}a`)
    expected.push(
      ...lots.map(({ id, holder }) => ({ id, holder })),
      { id: `${round}b`, holder: 'mill' },
      { id: `${round}a`, holder: null },
    )
    // The three blocks take 19 statements, so the follower gets to its end.
    expect(await exited).toEqual([null, 'SIGKILL'])
  }
  void start(0)
  await reached(db, network.channel('main').height - 1, signal)
  const rows = (sql: string) =>
    db
      .prepare(sql)
      .all()
      .map((row) => ({ ...row }))
  expect(rows('SELECT id, holder FROM journal ORDER BY rowid'), `killed before statements ${kills}`).toEqual(expected)
  expect(rows('SELECT * FROM lots ORDER BY id')).toEqual(await client.evaluate.list())
})
