// `npm run test:system -- packages` installs and tests the generated packages, and replays a failing seed.
// @module-tag extended

import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { createNetworkFromFile } from '@heddle/sdk'
import { afterAll, describe, expect, it } from 'vitest'

const packages = fileURLToPath(new URL('../..', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'heddle-plugin-'))
afterAll(() => rmSync(folder, { recursive: true }))

function plugin(...args: string[]): Promise<{ status: unknown; stdout: string; stderr: string }> {
  return new Promise((resolve) =>
    execFile(
      process.execPath,
      [join(packages, 'cli/bin/heddle.js'), 'plugin', ...args],
      { cwd: folder },
      (error, stdout, stderr) => resolve({ status: error === null ? 0 : error.code, stdout, stderr }),
    ),
  )
}

describe('heddle plugin create', () => {
  it('names the plugin after the package, links to this clone, and never overwrites a folder', async () => {
    expect(await plugin('create', '@acme/store', '--kind', 'stateDb')).toMatchObject({ status: 0 })
    const read = (path: string): string => readFileSync(join(folder, 'store', path), 'utf8')
    expect(JSON.parse(read('package.json')).devDependencies['@heddle/api']).toBe(`file:${join(packages, 'api')}`)
    const source = read('src/index.ts')
    expect(source).toContain("name: '@acme/store'")
    const again = await plugin('create', 'store', '--kind', 'ordering')
    expect(again).toMatchObject({ status: 1, stderr: expect.stringContaining('COMMAND_FILE_EXISTS') })
    expect(read('src/index.ts')).toBe(source)
  })

  it('writes a README whose configuration starts a network with the block store', async () => {
    expect(await plugin('create', 'blocks', '--kind', 'blockStore')).toMatchObject({ status: 0 })
    const [, yaml] = readFileSync(join(folder, 'blocks/README.md'), 'utf8').match(/```yaml\n(.*)```/s)!
    // The generated package is not installed, so its template stands in for it.
    const template = join(packages, 'cli/templates/block-store.ts')
    const file = join(folder, 'network.yaml')
    writeFileSync(file, `organizations: [Org1]\n${yaml!.replace("'blocks'", JSON.stringify(template))}`)
    await using network = await createNetworkFromFile(file)
    expect(network.channel('main').height).toBeGreaterThan(0)
  })

  it.each([
    [['../up', '--kind', 'ordering'], 'is not a package name'],
    [["it's", '--kind', 'ordering'], 'is not a package name'],
    [['mine', '--kind', 'stateDb', '--byzantine'], 'needs --kind ordering'],
    [['mine', '--kind', 'constructor'], 'Allowed choices are ordering, stateDb'],
  ])('rejects %j', async (args, message) => {
    expect(await plugin('create', ...args)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) })
  })
})

describe('heddle plugin simulate', () => {
  const capabilities = { faultModel: 'none', simulable: false, nodes: { min: 1 } }
  const opaque = JSON.stringify({ name: 'opaque', provides: 'ordering', api: 1, capabilities })
  writeFileSync(join(folder, 'opaque.mjs'), `export default { ...${opaque}, create() {} }`)

  it('plays Byzantine nodes against a plugin that declares that fault model', async () => {
    const { stdout, stderr } = await plugin('simulate', '@heddle/consensus-bft', '--seeds', '0..2', '--jobs', '1', '--json')
    expect(stderr).toContain('with Byzantine nodes')
    const { seeds, violations, counts, neverFired } = JSON.parse(stdout)
    expect(neverFired).toContain('damage')
    expect(neverFired.filter((name: string) => counts[`faults: ${name}`] ?? counts[`attacks: ${name}`])).toEqual([])
    expect({ seeds, violations }).toEqual({ seeds: 2, violations: [] })
    expect(Object.keys(counts)).toContainEqual(expect.stringMatching(/^attacks: /))
  })

  it('stops at the first failure, and saves its diagram and a shrunk plan that replays', async () => {
    const fixture = pathToFileURL(join(packages, 'testkit/test/buggy-ordering.fixture.ts'))
    writeFileSync(
      join(folder, 'halts.mjs'),
      `import { buggySubject } from '${fixture}'; export default buggySubject('halts for no reason')`,
    )
    const { status, stdout, stderr } = await plugin(
      'simulate',
      'halts.mjs',
      '--seeds',
      '1..50',
      '--bail',
      '--jobs',
      '1',
      '--json',
    )
    const { seeds, explanation } = JSON.parse(stdout)
    expect({ status, seeds }).toEqual({ status: 1, seeds: 1 })
    expect(stderr).toContain('shrinking seed 1')
    expect(basename(explanation.html)).toBe('careless-seed-1.html')
    expect(readFileSync(explanation.html, 'utf8')).toContain('orderer0 halted for no fault')
    const saved = readFileSync(explanation.plan, 'utf8')
    expect(JSON.parse(saved).faults).toEqual([])

    const again = await plugin('simulate', 'halts.mjs', '--plan', explanation.plan, '--html', 'pages/again.html')
    expect(again.stdout).toMatch(/timeline of seed 1[\s\S]*violates halts: .*\n {2}diagram: .*pages.again\.html\n/)
    expect(readFileSync(join(folder, 'pages/again.html'), 'utf8')).toContain('orderer0 halted for no fault')
    expect(readFileSync(explanation.plan, 'utf8')).toBe(saved)
  })

  it.each([
    [['opaque.mjs'], 2, 'does not declare simulable'],
    [['@heddle/gossip'], 1, 'PLUGIN_WRONG_KIND'],
    [['./missing.mjs'], 1, 'PLUGIN_NOT_FOUND'],
    [['@heddle/consensus-solo', '--options', '{"bathcing":{}}'], 1, 'PLUGIN_BAD_OPTIONS'],
    [['opaque.mjs', '--options', '{'], 2, 'is not valid JSON'],
    [['opaque.mjs', '--seeds', '5..5'], 2, 'at least 6'],
  ])('rejects %j', async (args, status, message) => {
    expect(await plugin('simulate', ...args)).toMatchObject({ status, stderr: expect.stringContaining(message) })
  })
})

describe('heddle plugin fuzz', () => {
  // The folder is outside the repository, so the template's imports become paths.
  const template = readFileSync(join(packages, 'cli/templates/byzantine-ordering.ts'), 'utf8')
    .replace("'@heddle/consensus-kit'", `'${pathToFileURL(join(packages, 'consensus-kit/dist/index.js'))}'`)
    .replace("'@heddle/consensus-kit/quorum'", `'${pathToFileURL(join(packages, 'consensus-kit/dist/entries/quorum.js'))}'`)
    .replace('PLUGIN_NAME', '@acme/two-step')
  writeFileSync(join(folder, 'locked.mts'), template)
  writeFileSync(join(folder, 'unlocked.mts'), template.replace(' && this.isSafe(proposal)', ''))

  it('explains and saves a fork, which replays until the protocol is corrected', async () => {
    const { status, stdout } = await plugin('fuzz', 'unlocked.mts', '--seconds', '600')
    expect(status).toBe(1)
    expect(stdout).toMatch(/ {2}1\. All start\n[\s\S]*DECIDES [\s\S]*decides .*\n {2}diagram: .*two-step-violation\.html\n/)
    expect(readFileSync(join(folder, 'two-step-violation.html'), 'utf8')).toContain('DECIDES')
    const [, command] = /replay: {2}heddle plugin (.*)\n/.exec(stdout)!
    const again = await plugin(...command!.split(' '), '--json')
    expect(stdout).toContain(JSON.parse(again.stdout).violations[0].explanation)
    const corrected = await plugin(...command!.replace('unlocked', 'locked').split(' '), '--json')
    expect([corrected.status, JSON.parse(corrected.stdout)]).toMatchObject([0, { schedules: 1, violations: [] }])
  })

  it('is part of a simulation', async () => {
    const { status, stdout } = await plugin('simulate', 'unlocked.mts', '--bail', '--json')
    expect([status, JSON.parse(stdout)]).toMatchObject([
      1,
      { seeds: 0, violations: [{ replay: expect.stringContaining('heddle plugin fuzz unlocked.mts --replay') }] },
    ])
  })

  it.each([
    [['@heddle/consensus-solo'], 'must come from orderingFromQuorum'],
    [['locked.mts', '--seconds', '0'], 'at least 1'],
    [['locked.mts', '--consenters', '50'], 'not 50'],
  ])('rejects %j', async (args, message) => {
    expect(await plugin('fuzz', ...args)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) })
  })
})
